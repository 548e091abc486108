import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { promoteStandby } from '../../src/commands/promote/promote-standby.ts';
import { processTerminal } from '../../src/commands/terminal/terminal.ts';
import { withinCluster } from '../../src/domain/server-evidence.ts';
import { askServer } from '../../src/postgres/monitor/ask-server.ts';
import { childrenOf, usageOf } from '../../src/process/process-table.ts';
import { type SandboxMember, slotkeeperScript } from '../sandbox/cluster.ts';
import { signalProcess } from '../sandbox/system.ts';
import { timeoutMs, untilLeads, untilReady } from '../support/cluster-state.ts';
import { memberSlots, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';

const orders = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
const never = new AbortController().signal;

function ask({ server: { host, port } }: SandboxMember, mode: 'disable' | 'verify-full') {
  const ssl = { mode, rootCert: null, cert: null, key: null };
  return askServer(
    { host, port, database: 'postgres' },
    { user: 'postgres', password: null, passfile: null, ssl },
    never,
  );
}

/** The primary moves from alpha to beta, gamma and delta. The slot has no consumer, so every skip adds to what it retains. */
describe('slotkeeper promote', { timeout: 4 * timeoutMs }, () => {
  const standbys = ['beta', 'gamma', 'delta'];
  const cluster = useCluster({
    members: [{ name: 'alpha', upstream: null }, ...standbys.map((name) => ({ name, upstream: 'alpha' }))],
    major: 15,
    settings: { max_slot_wal_keep_size: '32MB', wal_keep_size: '0', autovacuum: 'off' },
  });
  const member = (name: string): SandboxMember => cluster().member(name);
  const gaps = async (): Promise<unknown[]> =>
    ((await cluster().read()).slotHistory?.value ?? []).flatMap((entry) => entry.gaps);
  const postmaster = (name: string): Promise<number> =>
    eventually(() => member(name).server.postmasterPid(), { what: 'a postmaster' });
  const isSuspended = async (name: string): Promise<boolean> => usageOf(await postmaster(name))?.state === 'T';
  const untilResumed = (name: string): Promise<unknown> =>
    eventually(async () => !(await isSuspended(name)), { what: 'the postmaster to run', timeoutMs });

  function untilPrinted(command: string, pattern: RegExp): Promise<string> {
    const matching = async (): Promise<string> => {
      const printed = await slotkeeper(member('beta'), command);
      expect(printed).toMatch(pattern);
      return printed;
    };
    return eventually(matching, { what: `${command} to print ${String(pattern)}`, timeoutMs, intervalMs: 500 });
  }

  /** Writes at the first possible moment. Resolves to the WAL position of that row. */
  async function firstWrite(name: string): Promise<bigint> {
    const sql = `insert into t default values returning (at - '0/0')::text as at`;
    const rows = await eventually(() => member(name).server.query<{ at: string }>(sql), {
      what: 'a write',
      timeoutMs,
      intervalMs: 5,
    });
    return BigInt(rows[0]?.at ?? 0);
  }

  /** Resolves to the ceiling that the lost primary had published. */
  async function lose(name: string): Promise<bigint> {
    await member(name).server.kill();
    await member(name).agent.stop();
    const ceiling = (await cluster().read()).status?.value?.extras?.ceiling;
    if (ceiling == null) throw new Error('status has no ceiling');
    return ceiling;
  }

  async function restartWithTarget(name: string, target: string | null): Promise<void> {
    const { server } = member(name);
    await server.alterSystem({ recovery_target_lsn: target });
    await server.stop();
    await server.start();
  }

  async function follow(leader: string, others: readonly string[]): Promise<void> {
    await untilLeads(cluster(), leader);
    const { server } = member(leader);
    await server.query('checkpoint');
    for (const name of others) {
      await member(name).server.follow(server);
      await member(name).server.untilReplayed(server);
      await member(name).server.query('checkpoint');
    }
    await untilReady(cluster(), ['orders'], others, leader);
  }

  test('refuses bad input, and a second primary', async () => {
    await member('alpha').server.query('create table t (at pg_lsn default pg_current_wal_insert_lsn())');
    await cluster().configure({ slots: { orders, ...memberSlots(cluster()) }, failover_slots: { restart: 'allow' } });
    await cluster().startAgents();
    await untilReady(cluster(), ['orders'], standbys, 'alpha');
    await expect(slotkeeper(member('beta'), 'promote')).rejects.toThrow(/alpha is running as the primary/);
    await expect(slotkeeper(member('beta'), 'promote', '--beyond', '5')).rejects.toThrow(/must be a WAL position/);
    await expect(slotkeeper(member('beta'), 'promote', '--force', '--beyond', 'FFFFFF/0')).rejects.toThrow(
      /cannot skip/,
    );
    await expect(slotkeeper(member('beta'), 'switchover')).rejects.toThrow(/not available with ha: observe/);
    expect(await slotkeeper(member('alpha'), 'promote')).toContain('already a primary');
    expect(await member('beta').server.isInRecovery()).toBe(true);
  });

  test('refuses a second primary although it has no password for the first', async () => {
    const { server } = member('alpha');
    const file = join(server.dataDir, 'pg_hba.conf');
    const rules = await readFile(file, 'utf8');
    await server.withClient(async (client) => {
      const load = async (text: string): Promise<void> => {
        await writeFile(file, text);
        await client.query('select pg_reload_conf()');
      };
      const isAdmitted = () =>
        server.query('select').then(
          () => true,
          () => false,
        );
      await load(`host postgres postgres 127.0.0.1/32 scram-sha-256\n${rules}`);
      try {
        await expect.poll(isAdmitted, { timeout: timeoutMs }).toBe(false);
        await expect(slotkeeper(member('beta'), 'promote')).rejects.toThrow(/alpha is running, and may be/);
      } finally {
        await load(rules);
      }
      await expect.poll(isAdmitted, { timeout: timeoutMs }).toBe(true);
    });
    expect(await member('beta').server.isInRecovery()).toBe(true);
  });

  test('a server runs although the TLS settings on this side prevent the login', async () => {
    expect(await ask(member('alpha'), 'verify-full')).toEqual({ kind: 'error' });
  });

  test('refuses a second primary whatever error its logins get', async () => {
    await member('alpha').server.withClient(async (client) => {
      const alter = async (how: string): Promise<void> => {
        await client.query(`alter system ${how}`);
        await client.query('select pg_reload_conf()');
      };
      await alter(`set session_preload_libraries = 'absent'`);
      try {
        await expect.poll(() => ask(member('alpha'), 'disable'), { timeout: timeoutMs }).toEqual({ kind: 'error' });
        await expect(slotkeeper(member('beta'), 'promote')).rejects.toThrow(/alpha is running, and may be/);
      } finally {
        await alter('reset session_preload_libraries');
      }
    });
    await untilReady(cluster(), ['orders'], standbys, 'alpha');
  });

  test('refuses a second primary whose agent is gone, however primary_conninfo names it', async () => {
    const [alpha, beta] = [member('alpha'), member('beta').server];
    const { host, port } = alpha.server;
    const setUpstream = async (conninfo: string): Promise<void> => {
      await beta.alterSystem({ primary_conninfo: conninfo });
      await expect.poll(() => beta.query('select from pg_stat_wal_receiver'), { timeout: timeoutMs }).toEqual([]);
    };
    await alpha.agent.stop();
    const told = await untilPrinted(
      'status',
      /^The primary, alpha, is running without its agent\.[^]*alpha is running as the primary without an agent\./,
    );
    expect(told).toContain('Health: WARNING');
    expect(told).not.toContain('slotkeeper promote');
    // An idle primary whose postmaster hangs neither answers nor sends WAL.
    const pid = await postmaster('alpha');
    signalProcess(pid, 'SIGSTOP');
    const frozen = slotkeeper(member('beta'), 'promote').finally(() => signalProcess(pid, 'SIGCONT'));
    await expect(frozen).rejects.toThrow('a standby streams from it');
    await setUpstream(`host=${host},${host} port=${beta.port},${port} user=nobody`);
    const refusal = 'alpha is running as the primary without an agent';
    await expect(slotkeeper(member('beta'), 'promote')).rejects.toThrow(refusal);
    await setUpstream('service=unknown');
    await expect(slotkeeper(member('beta'), 'promote')).rejects.toThrow(refusal);
    expect(withinCluster(await ask(alpha, 'disable'), 'of another cluster')).toEqual({ kind: 'none' });
    await alpha.agent.start();
    await follow('alpha', standbys);
  });

  test('--prepare reopens a standby that nobody promotes', async () => {
    await slotkeeper(member('beta'), 'promote', '--prepare');
    expect(await isSuspended('beta')).toBe(true);
    await untilResumed('beta');
    expect(await member('beta').server.isInRecovery()).toBe(true);
  });

  test('skips before the first write, and no member loses the slot to its limit', async () => {
    const [alpha, delta] = [member('alpha').server, member('delta').server];
    await delta.alterSystem({ primary_conninfo: '' });
    await expect.poll(() => delta.query('select from pg_stat_wal_receiver'), { timeout: timeoutMs }).toEqual([]);
    await alpha.query('create table only_elsewhere as select generate_series(1, 1000)');
    await member('beta').server.untilReplayed(alpha);
    const ceiling = await lose('alpha');
    const advice = await untilPrinted('status', /^The primary, alpha, is down[^]*alpha: missing: .* last seen \d{4}-/);
    expect(advice).toMatch(
      /^There is no leader: (\w+) is the best .*; slot orders is ready there\..* `slotkeeper promote` on \1 as /m,
    );
    await untilPrinted('slots', /orders +\| logical +\| beta +\| ready /);
    await restartWithTarget('delta', 'FF/0');
    await expect(slotkeeper(member('delta'), 'promote')).rejects.toThrow(/was not promoted: .*recovery_target_lsn/);
    await restartWithTarget('delta', null);
    // Beta is promoted while the command on delta, which is behind, waits for an answer.
    let [at, printed] = [0n, ''];
    const confirm = async (): Promise<boolean> => {
      [at, printed] = await Promise.all([firstWrite('beta'), slotkeeper(member('beta'), 'promote')]);
      return true;
    };
    const options = {
      configFile: member('delta').agent.configFile,
      ha: null,
      beyond: null,
      force: false,
      prepare: false,
    };
    const warnings: string[] = [];
    const terminal = { ...processTerminal(process, never), err: (line: string) => void warnings.push(line), confirm };
    await expect(promoteStandby(options, terminal)).rejects.toThrow(/beta is running as the primary/);
    expect(warnings.join('\n')).toMatch(/has \d+ kB more WAL than delta/);
    expect(at).toBeGreaterThan(ceiling);
    expect(printed).toContain('nothing committed');
    expect(printed).toContain('run slotkeeper rejoin on every other host');
    await expect(slotkeeper(member('gamma'), 'promote')).rejects.toThrow(/beta is running as the primary/);
    await follow('beta', ['gamma', 'delta']);
    expect(await gaps()).toEqual([]);
  });

  test('the former primary is reported as missing until it is forgotten', async () => {
    await untilPrinted('history', /beta took over from alpha\. Cause: unknown \(.*\n {2}orders survived/);
    await expect(slotkeeper(member('beta'), 'status', '--check')).rejects.toThrow();
    expect(await slotkeeper(member('beta'), 'list')).toMatch(/\| alpha .*\| missing /);
    await slotkeeper(member('beta'), 'forget-member', 'alpha');
    expect(await slotkeeper(member('beta'), 'list')).not.toContain('missing');
  });

  test('--prepare guards the pg_ctl promote that follows it', async () => {
    await member('beta').agent.stop();
    const ceiling = await lose('beta');
    const { server } = member('gamma');
    await slotkeeper(member('gamma'), 'promote', '--prepare');
    const written = firstWrite('gamma');
    // What pg_ctl promote does.
    await writeFile(join(server.dataDir, 'promote'), '');
    signalProcess(await postmaster('gamma'), 'SIGUSR1');
    const at = await written;
    expect(at).toBeGreaterThan(ceiling);
    await follow('gamma', ['delta']);
    await untilPrinted('history', /gamma took over from beta\. Cause: unknown \(the agent was not running\)/);
    expect(await gaps()).toEqual([]);
  });

  test('an interrupt is deferred, a killed promotion reopens the server, and a commit before the skip is recorded as a gap', async () => {
    const { server, agent } = member('delta');
    const ceiling = await lose('gamma');
    // Holds the promotion just before the server accepts writes.
    await server.alterSystem({
      recovery_end_command: `touch ending; timeout 120 sh -c 'until [ -e go ]; do sleep 0.05; done'`,
    });
    const killPromotion = async (withGuard: boolean): Promise<void> => {
      const command = spawn(process.execPath, [slotkeeperScript(), 'promote', agent.configFile], {
        stdio: ['ignore', 'ignore', 'pipe'],
      });
      let printed = '';
      command.stderr.on('data', (data: Buffer) => (printed += data.toString()));
      const ended = once(command, 'exit');
      await eventually(async () => existsSync(join(server.dataDir, 'ending')) && (await isSuspended('delta')), {
        what: 'the barrier',
        timeoutMs,
      });
      // Only the first time does the file prove that this command has made its request.
      if (withGuard) {
        command.kill('SIGINT');
        await expect.poll(() => printed, { timeout: timeoutMs }).toContain('is being completed');
        expect(await isSuspended('delta')).toBe(true);
        for (const { pid } of childrenOf({ pid: command.pid! })) signalProcess(pid, 'SIGKILL');
      }
      command.kill('SIGKILL');
      await ended;
      await untilResumed('delta');
    };
    // The agent resumes the postmaster if the guard cannot; without an agent the guard does.
    await killPromotion(true);
    await agent.stop();
    await killPromotion(false);
    await writeFile(join(server.dataDir, 'go'), '');
    expect(await firstWrite('delta')).toBeLessThan(ceiling);
    await agent.start();
    await eventually(async () => (await gaps()).length > 0, { what: 'the gap', timeoutMs });
    expect(await gaps()).toContainEqual(expect.objectContaining({ slot: 'orders', to: ceiling }));
  });
});
