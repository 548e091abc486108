import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { trySlots } from '../../../src/commands/backup/postgres/try-slots.ts';
import { connect } from '../../../src/postgres/connection/client.ts';
import { type PostgresServer, startPrimary } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { systemClock } from '../../support/system-clock.ts';
import { eachPostgres, never, settingsFor } from '../postgres/servers.ts';

/** As below 16, where decoding ends in a crash when catalog rows are gone (FACTS 2). */
describe.each(await eachPostgres())('slots that are tried on PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let server: PostgresServer;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    server = await startPrimary(sandbox, { name: 'restored', postgres, settings: { restart_after_crash: true } });
    await server.query('create table orders (id int, words text)');
    for (const slot of ['crashes', 'works'])
      await server.query(`select pg_create_logical_replication_slot('${slot}', 'pgoutput')`);
    await server.query("insert into orders select i, repeat('x', 100) from generate_series(1, 1000000) i");
  });
  afterAll(() => sandbox.close());

  test('go when they take the server down, and others stay', async () => {
    const { address, credentials, clock } = { ...settingsFor(server), clock: systemClock };
    const open = (signal: AbortSignal) =>
      connect(address, credentials, { connectTimeoutMs: 3_000, statementTimeoutMs: 0 }, signal);
    const [at] = await server.query<{ bytes: string }>("select pg_current_wal_lsn() - '0/0'::pg_lsn as bytes");
    const slots = ['crashes', 'works'].map((name) => ({ name, position: 1n }));
    const end = BigInt(at?.bytes ?? 0);
    const tried = trySlots({ server: { address, connect: open }, credentials, clock, slots, end }, never);
    const busy = "select pid from pg_stat_activity where query like '%get_changes%' and pid <> pg_backend_pid()";
    await eventually(
      async () => {
        const [backend] = await server.query<{ pid: number }>(busy);
        if (backend !== undefined) process.kill(backend.pid, 'SIGKILL');
        return backend !== undefined;
      },
      { what: 'the first slot to be decoded', intervalMs: 10 },
    );
    expect(await tried).toEqual([
      expect.objectContaining({
        slot: 'crashes',
        waiting: null,
        why: expect.stringMatching(/^decoding from it failed/) as string,
      }),
      expect.objectContaining({ slot: 'works', waiting: 1_000_000, why: null }),
    ]);
    expect(await server.query('select slot_name from pg_replication_slots')).toEqual([{ slot_name: 'works' }]);
  });

  test('stay where a document waits that is longer than PostgreSQL searches', async () => {
    const { address, credentials } = settingsFor(server);
    const open = (signal: AbortSignal) =>
      connect(address, credentials, { connectTimeoutMs: 3_000, statementTimeoutMs: 0 }, signal);
    await server.query("select pg_create_logical_replication_slot('documents', 'pgoutput')");
    await server.query("insert into orders values (0, repeat('x', 270000000))");
    const [at] = await server.query<{ bytes: string }>("select pg_current_wal_lsn() - '0/0'::pg_lsn as bytes");
    const slots = [{ name: 'documents', position: 1n }];
    const to = { server: { address, connect: open }, credentials, clock: systemClock, slots };
    expect(await trySlots({ ...to, end: BigInt(at?.bytes ?? 0) }, never)).toEqual([
      expect.objectContaining({ slot: 'documents', waiting: 1, why: null }),
    ]);
  });
});
