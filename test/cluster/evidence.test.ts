import { open, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { describe, expect, onTestFinished, test } from 'vitest';
import { assess } from '../../src/cluster/assessment.ts';
import { splitIn } from '../../src/cluster/split.ts';
import { leaderName } from '../../src/domain/cluster.ts';
import { textOf } from '../../src/domain/hints/hint.ts';
import { localServer, never } from '../integration/postgres/servers.ts';
import { timeoutMs, untilNoProblem, untilProblem, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { untilFinding } from '../support/hints/follow.ts';
import { refereeOf } from '../support/verdict/referee.ts';
import { run } from '../sandbox/run.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';

describe('evidence in the default mode, on PostgreSQL 18', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ major: 18, members: oneStandby });
  const [alpha, beta] = [() => cluster().member('alpha'), () => cluster().member('beta')];
  const slots = ['advanced', 'synchronized'];
  const health = async (): Promise<string> => assess(await cluster().read()).health;
  const consume = async (): Promise<void> => {
    for (const slot of slots)
      await alpha().server.query('select pg_replication_slot_advance($1, pg_current_wal_lsn())', [slot]);
  };

  test('the copies of both methods become ready', async () => {
    const slot = { type: 'logical', database: 'postgres', plugin: 'test_decoding' };
    await cluster().configure({ slots: { advanced: slot, synchronized: { ...slot, failover: true } } });
    await cluster().startAgents();
    await untilReady(cluster(), slots, ['beta'], 'alpha');
    const synced = 'select slot_name from pg_replication_slots where synced';
    await expect
      .poll(() => beta().server.query(synced), { timeout: timeoutMs })
      .toEqual([{ slot_name: 'synchronized' }]);
    await untilReady(cluster(), slots, ['beta'], 'alpha');
  });

  test('a synchronized copy that is beyond replay is read as soon as replay has reached it', async () => {
    const [primary, standby] = [alpha().server, beta().server];
    const adapter = localServer(standby);
    onTestFinished(() => adapter.close());
    const found = async (condition: string): Promise<boolean> =>
      (await standby.query(`select from pg_replication_slots where ${condition}`)).length > 0;
    // PostgreSQL's worker waits for replay instead if the slot's restart position moves.
    await eventually(
      async () => {
        await standby.query('select pg_wal_replay_resume()');
        await consume();
        await standby.untilReplayed(primary);
        const [{ at } = { at: '' }] = await primary.query<{ at: string }>(
          `select confirmed_flush_lsn as at from pg_replication_slots where slot_name = 'synchronized'`,
        );
        const isSynced = async (condition: string): Promise<boolean> => {
          await standby.query('select pg_reload_conf()');
          return found(`synced and ${condition}`);
        };
        await eventually(() => isSynced(`confirmed_flush_lsn = '${at}'`), { what: 'the synchronization', timeoutMs });
        await standby.query('select pg_wal_replay_pause()');
        await primary.query(`select pg_logical_emit_message(true, 'filler', 'x')`);
        await consume();
        const isBeyond = () => isSynced('confirmed_flush_lsn > pg_last_wal_replay_lsn()');
        return eventually(isBeyond, { what: 'its move', timeoutMs: 3_000 }).catch(() => false);
      },
      { what: 'a copy beyond replay', timeoutMs },
    );
    const probing = adapter.probeSlot({ name: 'synchronized', database: 'postgres', target: 0n }, never);
    const waits = `temporary and not synced and confirmed_flush_lsn > pg_last_wal_replay_lsn()`;
    await Promise.race([probing, eventually(() => found(waits), { what: 'the temporary copy' })]).finally(() =>
      standby.query('select pg_wal_replay_resume()'),
    );
    await expect(probing).resolves.toHaveProperty('readMs');
    await expect.poll(() => found('temporary'), { timeout: timeoutMs }).toBe(false);
  });

  test('a damaged WAL block that the consumers have passed makes both copies not ready, until it is repaired', async () => {
    const { server } = alpha();
    const [{ file, offset } = { file: '', offset: 0 }] = await server.query<{ file: string; offset: number }>(
      'select file_name as file, file_offset as offset from pg_walfile_name_offset(pg_current_wal_lsn())',
    );
    await server.query(`select pg_logical_emit_message(true, 'filler', repeat('x', 50000))`);
    await server.query('select pg_switch_wal()');
    await server.query(`select pg_logical_emit_message(true, 'filler', 'x')`);
    await beta().server.untilReplayed(server);
    const [path, at] = [join(beta().server.dataDir, 'pg_wal', file), offset + 20_000];
    const overwrite = async (bytes: Buffer): Promise<void> => {
      const handle = await open(path, 'r+');
      await handle.write(bytes, 0, bytes.length, at).finally(() => handle.close());
    };
    const sound = (await readFile(path)).subarray(at, at + 512);
    await overwrite(Buffer.alloc(512));
    await consume();
    for (const slot of slots) await untilVerdict(cluster(), 'beta', slot, 'not_ready', /cannot decode it here/);
    expect(await health()).toBe('warning');
    await overwrite(sound);
    await untilReady(cluster(), slots, ['beta'], 'alpha');
  });

  test("a consumer's login that only the primary admits is a problem of the standby", async () => {
    const [primary, standby] = [alpha().server, beta().server];
    await primary.query('create role cdc login replication');
    const hbaFile = join(standby.dataDir, 'pg_hba.conf');
    const rules = await readFile(hbaFile, 'utf8');
    const setRules = async (text: string): Promise<void> => {
      await writeFile(hbaFile, text);
      await standby.query('select pg_reload_conf()');
    };
    await setRules(`host all cdc all reject\n${rules}`);
    const login = {
      host: primary.host,
      port: primary.port,
      user: 'cdc',
      database: 'postgres',
      replication: 'database',
    };
    const consumer = new pg.Client(login).on('error', () => undefined);
    await consumer.connect();
    const streaming = consumer.query('START_REPLICATION SLOT advanced LOGICAL 0/0').catch(() => undefined);
    await untilProblem(
      beta(),
      'consumer_not_admitted',
      /role cdc in database postgres from 127\.0\.0\.1.*pg_hba\.conf/,
    );
    await consumer.end();
    await streaming;
    await setRules(rules);
    await untilNoProblem(beta(), 'consumer_not_admitted');
  });

  test('a standby whose limits are too low is neither offered nor promoted', async () => {
    await alpha().server.alterSystem({ max_connections: 70 });
    await alpha().server.stop();
    await alpha().server.start();
    await untilProblem(beta(), 'not_promotable', /max_connections is 60, and the primary's WAL requires 70/);
    await eventually(async () => (await health()) === 'critical', { what: 'the health to be critical', timeoutMs });
    await alpha().server.stop();
    await expect(run(process.execPath, [slotkeeperScript(), 'promote', beta().agent.configFile])).rejects.toThrow(
      /max_connections is 60/,
    );
    expect(await beta().server.isInRecovery()).toBe(true);
    await alpha().server.start();
    await beta().server.alterSystem({ max_connections: 70 });
    await beta().server.stop();
    await beta().server.start();
    await untilNoProblem(beta(), 'not_promotable');
    await untilReady(cluster(), slots, ['beta'], 'alpha');
  });

  test('a former primary does not lead while the newer one is away, until status is deleted', async () => {
    const untilLeads = (name: string): Promise<unknown> =>
      eventually(async () => leaderName(await cluster().read()) === name, { what: `${name} to lead`, timeoutMs });
    await alpha().server.stop();
    await run(process.execPath, [slotkeeperScript(), 'promote', beta().agent.configFile]);
    await untilLeads('beta');
    await expect
      .poll(async () => (await cluster().read()).status?.value?.extras?.timeline, { timeout: timeoutMs })
      .toBe(2);
    await beta().agent.stop();
    await beta().server.stop();
    // At first it refuses the agent's login, so only its files are known.
    const hba = join(alpha().server.configDir, 'pg_hba.conf');
    const rules = await readFile(hba, 'utf8');
    await writeFile(hba, 'host all all all reject\n');
    await alpha().server.launch();
    await untilProblem(alpha(), 'login_refused');
    expect(leaderName(await cluster().read())).toBeNull();
    await writeFile(hba, rules);
    process.kill((await alpha().server.postmasterPid())!, 'SIGHUP');
    await untilProblem(alpha(), 'older_timeline', /timeline 1.*timeline 2/);
    await untilVerdict(cluster(), 'alpha', 'advanced', 'not_ready', /former primary/);
    expect(leaderName(await cluster().read())).toBeNull();
    await cluster().consul.request('DELETE', `/v1/kv/${cluster().keys.status}`);
    await untilLeads('alpha');
  });

  test("of two primaries the newer one stays, even if it refuses its agent's login", async () => {
    refereeOf(cluster()).expect({ exempt: { oneWritable: 'the test starts a second primary' } });
    await writeFile(join(beta().server.configDir, 'pg_hba.conf'), 'host all all all reject\n');
    await beta().server.launch();
    await beta().agent.start();
    await untilProblem(alpha(), 'two_primaries');
    await expect
      .poll(async () => textOf(splitIn(await cluster().read())?.fix ?? null), { timeout: timeoutMs })
      .toMatch(/^beta was promoted \(timeline 2\).*; stop PostgreSQL on alpha/);
    await untilProblem(beta(), 'two_primaries');
    await beta().server.stop();
    await untilNoProblem(alpha(), 'two_primaries');
  });

  test('doctor does not simply give up a stopped server that was promoted after the leader', async () => {
    const { member, advice } = await untilFinding(beta(), 'server');
    expect(member).toBe('beta');
    expect(advice).toMatch(/^decide first.*timeline 2 here, 1 on alpha.*copy this data directory/);
  });

  test("two primaries are reported if the older one refuses its agent's login", async () => {
    refereeOf(cluster()).expect({ exempt: { oneWritable: 'the test starts a second primary' } });
    await alpha().server.stop();
    await writeFile(join(alpha().server.configDir, 'pg_hba.conf'), 'host all all all reject\n');
    await Promise.all([alpha().server.launch(), beta().server.launch()]);
    await untilProblem(alpha(), 'two_primaries');
    await expect
      .poll(async () => textOf(splitIn(await cluster().read())?.fix ?? null), { timeout: timeoutMs })
      .toMatch(/^beta was promoted \(timeline 2\).*; stop PostgreSQL on alpha/);
    await beta().server.stop();
    await untilNoProblem(alpha(), 'two_primaries');
  });
});
