import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Finding } from '../../../src/cli/doctor/checkup.ts';
import { doctor } from '../../../src/cli/doctor/doctor.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import { cascade, memberSlots, oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { timeoutMs, untilAllRun, untilLeads, untilReady } from '../../support/cluster-state.ts';
import { eventually } from '../../support/eventually.ts';
import { editFile } from '../../support/member-file.ts';
import { completePostgres } from '../../support/majors.ts';
import { untilWhole } from '../../support/managed-cluster.ts';
import { commandsIn, typeOn } from '../../support/typed-fix.ts';
import { refereeOf } from '../../support/verdict/referee.ts';

const never = new AbortController().signal;

/** What `slotkeeper doctor` finds wrong, on the host of that member. */
async function wrongBy(configFile: string): Promise<readonly Finding[]> {
  const lines: string[] = [];
  const terminal = {
    ...{ out: (line: string) => lines.push(line), err: () => undefined, columns: null, colour: false },
    ...{ env: {}, onHangup: () => undefined, stop: never, readInput: () => Promise.resolve(''), confirm: null },
  };
  await doctor({ configFile, ha: null, json: true }, terminal);
  const { findings } = JSON.parse(lines.join('\n')) as {
    readonly findings: readonly (Finding & { readonly advice: string | null })[];
  };
  return findings.filter(({ state }) => state !== 'ok').map((finding) => ({ ...finding, fix: finding.advice }));
}

const said = (findings: readonly Finding[]): string =>
  findings.map(({ member, subject, found }) => `${member ?? '*'}: ${subject}: ${found}`).join('\n');

/** Resolves to what mends it, once doctor names it. */
const untilNamed = ({ agent }: SandboxMember, code: string): Promise<string> =>
  eventually(
    async () => {
      const findings = await wrongBy(agent.configFile);
      const fix = findings.find(({ subject }) => subject === code)?.fix;
      if (fix != null) return fix;
      throw new Error(said(findings));
    },
    { what: `doctor to name ${code}`, timeoutMs, intervalMs: 500 },
  );

const untilSilent = ({ agent }: SandboxMember, code: string): Promise<true> =>
  eventually(
    async () => {
      const findings = await wrongBy(agent.configFile);
      if (!findings.some(({ subject }) => subject === code)) return true;
      throw new Error(said(findings));
    },
    { what: `doctor to say no more of ${code}`, timeoutMs, intervalMs: 500 },
  );

/** What the agent's role lacks. */
const lackingBy = async (configFile: string): Promise<readonly Finding[]> =>
  (await wrongBy(configFile)).filter(({ subject }) => subject.startsWith('privilege_'));

type Cluster = ReturnType<ReturnType<typeof useCluster>>;

/**
 * Types every command with which doctor mends a problem, as it stands, until the problem is gone. `sqlOn`: where SQL is typed, by the
 * words before it.
 */
async function expectMended(cluster: Cluster, code: string, at: string, sqlOn = at): Promise<void> {
  const member = cluster.member(at);
  const fix = await untilNamed(member, code);
  const commands = commandsIn(fix);
  expect(commands, fix).not.toEqual([]);
  for (const command of commands)
    await typeOn(cluster.sandbox, command.startsWith('slotkeeper') ? member : cluster.member(sqlOn), command);
  await untilSilent(member, code);
}

const orders = { type: 'logical', database: 'postgres', plugin: 'pgoutput' };

describe('the commands of doctor, up to PostgreSQL 15', { timeout: 3 * timeoutMs }, () => {
  // More than half of the usual ttl.
  const cluster = useCluster({ major: 15, members: cascade, consulConfig: { session_ttl_min: '20s' } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');

  test('wal_level', async () => {
    await alpha().server.alterSystem({ wal_level: 'replica' });
    await alpha().server.stop();
    await alpha().server.start();
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().configure({ slots: memberSlots(cluster()) });
    const fix = await untilNamed(alpha(), 'wal_level');
    for (const command of commandsIn(fix)) await typeOn(cluster().sandbox, alpha(), command);
    expect(fix).toMatch(/then restart the server$/);
    await alpha().server.stop();
    await alpha().server.start();
    await untilSilent(alpha(), 'wal_level');
  });

  test('session_ttl', () => expectMended(cluster(), 'session_ttl', 'alpha'));

  test('privileges of the role, in a database of its own', async () => {
    await alpha().server.query('create role "the agent" login');
    const config = parse(await readFile(alpha().agent.configFile, 'utf8')) as {
      readonly postgresql: { readonly authentication: object };
    };
    const weak = { ...config.postgresql, authentication: { superuser: { username: 'the agent' } } };
    const configFile = join(await cluster().sandbox.makeFolder('weak'), 'slotkeeper.yml');
    await writeFile(configFile, stringify({ ...config, postgresql: weak }));
    const lacking = await lackingBy(configFile);
    expect(lacking.map(({ subject }) => subject).sort()).toEqual([
      ...['privilege_monitor', 'privilege_read_file', 'privilege_replication', 'privilege_switch_wal'],
    ]);
    for (const command of lacking.flatMap(({ fix }) => commandsIn(fix ?? '')))
      await typeOn(cluster().sandbox, alpha(), command);
    expect(await lackingBy(configFile)).toEqual([]);
  });

  test('restart_never', async () => {
    const slots = { ...memberSlots(cluster()), orders };
    await cluster().configure({ ttl: 40, slots, failover_slots: { restart: 'never' } });
    await expectMended(cluster(), 'restart_never', 'beta', 'alpha');
    await untilReady(cluster(), ['orders'], ['beta', 'gamma'], 'alpha');
  });

  test('slot_unprotected: the standbys have the slot then', async () => {
    await alpha().server.query(`select pg_create_logical_replication_slot('own', 'test_decoding')`);
    await expectMended(cluster(), 'slot_unprotected', 'alpha');
    await untilReady(cluster(), ['own'], ['beta', 'gamma'], 'alpha');
  });

  test('primary_slot_name', async () => {
    await beta().server.alterSystem({ primary_slot_name: '' });
    await expectMended(cluster(), 'primary_slot_name', 'beta');
  });

  test('slot_waits_for_transaction: the transaction ends', async () => {
    await alpha().server.withClient(async (client) => {
      client.on('error', () => undefined);
      await client.query('begin; select pg_current_xact_id()');
      await typeOn(cluster().sandbox, alpha(), `slotkeeper edit-config --set 'slots.late=${JSON.stringify(orders)}'`);
      await expectMended(cluster(), 'slot_waits_for_transaction', 'alpha');
    });
  });

  test('idle_slot_xmin: what a standby that is gone has left', async () => {
    await untilAllRun(cluster());
    // A file copy that is under way would start the server again.
    await untilReady(cluster(), ['orders', 'own', 'late'], ['beta', 'gamma'], 'alpha');
    await cluster().member('gamma').server.stop();
    // The slot is in use for a moment whenever the agent advances it.
    await eventually(() => expectMended(cluster(), 'idle_slot_xmin', 'beta').then(() => true), {
      what: 'the drop',
      timeoutMs,
    });
  });
});

describe('the commands of doctor, from PostgreSQL 17 on', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster({
    major: 17,
    members: oneStandby,
  });
  const configure = (more: Readonly<Record<string, unknown>>) =>
    cluster().configure({ slots: { ...memberSlots(cluster()), orders }, ...more });

  test('slots_ignored', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().member('alpha').server.query(`select pg_create_logical_replication_slot('own', 'pgoutput')`);
    await configure({ ignore_slots: [{ type: 'logical' }] });
    await expectMended(cluster(), 'slots_ignored', 'alpha');
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });

  test('standby_slot_unused', async () => {
    await Promise.all([
      cluster().member('beta').server.query(`select pg_create_logical_replication_slot('own_of_beta', 'pgoutput')`),
      // PostgreSQL waits on the standby for the primary to log which transactions run.
      cluster().member('alpha').server.query('select pg_log_standby_snapshot()'),
    ]);
    await expectMended(cluster(), 'standby_slot_unused', 'beta');
  });

  test('native_orphan: PostgreSQL makes the copy that it keeps', async () => {
    const [alpha, beta] = [cluster().member('alpha').server, cluster().member('beta').server];
    await Promise.all([
      beta.query(`select pg_create_logical_replication_slot('twice', 'pgoutput')`),
      alpha.query('select pg_log_standby_snapshot()'),
    ]);
    // The agent knows it as a consumer's own only if it sees it before the primary has one.
    await untilNamed(cluster().member('beta'), 'standby_slot_unused');
    await alpha.query(`select pg_create_logical_replication_slot('twice', 'pgoutput', false, false, true)`);
    await configure({ failover_slots: { method: 'native' } });
    await expectMended(cluster(), 'native_orphan', 'beta');
    const synced = `select slot_name from pg_replication_slots where slot_name = 'twice' and synced`;
    await eventually(async () => (await beta.query(synced)).length === 1, { what: 'the copy', timeoutMs });
  });

  test('settings that the role of the agent may not change', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    await alpha.server.query('create role "the agent" login');
    for (const member of [alpha, beta]) {
      await member.agent.stop();
      await editFile(member, ({ postgresql }) => {
        postgresql.authentication['superuser'] = { username: 'the agent' };
      });
    }
    for (const command of (await lackingBy(alpha.agent.configFile)).flatMap(({ fix }) => commandsIn(fix ?? '')))
      await typeOn(cluster().sandbox, alpha, command);
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await beta.server.alterSystem({ hot_standby_feedback: 'off' });
    await expectMended(cluster(), 'hot_standby_feedback', 'beta');
    await beta.server.alterSystem({ sync_replication_slots: 'off' });
    await expectMended(cluster(), 'native_setting', 'beta');
    await configure({ failover_slots: { method: 'native', standby_slot_names: 'all' } });
    await expectMended(cluster(), 'gate_setting', 'alpha');
    const listed = async () => (await alpha.server.query('show synchronized_standby_slots'))[0];
    await eventually(async () => JSON.stringify(await listed()).includes('beta'), { what: 'the gate', timeoutMs });
  });

  test('gate_waits: consumers go on without the standby', async () => {
    await configure({ failover_slots: { method: 'native', standby_slot_names: 'all', standby_slots_grace: -1 } });
    await cluster().member('beta').server.stop();
    await expectMended(cluster(), 'gate_waits', 'alpha');
  });
});

describe('the commands of doctor, where slotkeeper leads', { timeout: 3 * timeoutMs }, () => {
  const cluster = useCluster(async () => {
    const [postgres] = await completePostgres();
    return { ...(postgres === undefined ? {} : { major: postgres.major }), members: cascade.slice(0, 2), ha: 'manage' };
  });

  test('full_page_writes', async () => {
    await cluster().startAgents();
    const leader = await untilWhole(cluster());
    await cluster().member(leader).server.alterSystem({ full_page_writes: 'off' });
    await expectMended(cluster(), 'full_page_writes', leader);
  });

  test('pending_restart', async () => {
    const leader = await untilWhole(cluster());
    const set = 'postgresql.parameters.max_wal_senders=21';
    await slotkeeper(cluster().member(leader), 'edit-config', '--force', '--set', set);
    await expectMended(cluster(), 'pending_restart', leader);
  });

  const leaderAndStandby = async (): Promise<readonly [leader: SandboxMember, standby: SandboxMember]> => {
    const leader = cluster().member(await untilWhole(cluster()));
    return [leader, [...cluster().members.values()].find((member) => member !== leader)!];
  };
  /** The machine is lost: the agent first, which would start the server again. */
  const lose = async ({ agent, server }: SandboxMember): Promise<void> => {
    await agent.kill();
    await server.kill();
  };
  /** Somebody starts the server by hand, as a primary, and it writes what the others never get. */
  const runApart = async ({ server }: SandboxMember): Promise<void> => {
    refereeOf(cluster()).expect({ exempt: { oneWritable: 'the test starts a second primary by hand' } });
    await rm(join(server.dataDir, 'standby.signal'), { force: true });
    const write = async (): Promise<true> => {
      await server.start();
      await server.query(`select pg_logical_emit_message(true, 'written', 'apart')`);
      return true;
    };
    // Not before the killed process is collected, and the lifeline of a former leader has ended.
    await eventually(write, { what: `${server.name} to write`, timeoutMs, intervalMs: 500 });
    await server.stop();
  };

  test('unproven_data: the member that is left leads; the data of the lost one is copied anew when it is back', async () => {
    const [leader, standby] = await leaderAndStandby();
    await lose(standby);
    await runApart(standby);
    await lose(leader);
    await standby.agent.start();
    await expectMended(cluster(), 'unproven_data', standby.name);
    expect(await untilWhole(cluster(), [standby.name])).toBe(standby.name);
    await leader.agent.start();
    // Both have written on one timeline: pg_rewind finds no place where they have parted.
    await expectMended(cluster(), 'rewind_failed', leader.name);
    await untilWhole(cluster());
  });

  test('diverged: the member is copied anew', async () => {
    const [former, standby] = await leaderAndStandby();
    await slotkeeper(former, 'edit-config', '--force', '--set', 'postgresql.use_pg_rewind=false');
    await lose(former);
    await untilWhole(cluster(), [standby.name]);
    await runApart(former);
    await former.agent.start();
    await expectMended(cluster(), 'diverged', former.name);
    await untilWhole(cluster());
  });

  test('synchronous_commit', async () => {
    const leader = cluster().member(await untilWhole(cluster()));
    await slotkeeper(leader, 'edit-config', '--force', '--set', 'synchronous_mode=on');
    await leader.server.alterSystem({ synchronous_commit: 'local' });
    await expectMended(cluster(), 'synchronous_commit', leader.name);
  });

  test('primary_slot_name, where the cluster does without slots for its members', async () => {
    const leader = await untilWhole(cluster());
    const [standby = ''] = [...cluster().members.keys()].filter((name) => name !== leader);
    const change = ['--set', 'postgresql.use_slots=false', '--set', `slots.orders=${JSON.stringify(orders)}`];
    await slotkeeper(cluster().member(leader), 'edit-config', '--force', ...change);
    await expectMended(cluster(), 'primary_slot_name', standby);
  });
});
