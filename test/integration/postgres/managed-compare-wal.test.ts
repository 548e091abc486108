import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { oneAtATime } from '../../../src/base/one-at-a-time.ts';
import type { CheckpointFound } from '../../../src/domain/lead.ts';
import { startServer } from '../../../src/manage/postgres/server/run-server.ts';
import { placeOf } from '../../../src/postgres/files/place.ts';
import { serverUserOf } from '../../../src/postgres/files/server-user.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const postgres = await findPostgres(15);

let sandbox: Sandbox;
let leader: ManagedMember;
let standby: ManagedMember;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  leader = await managedMember(sandbox, postgres, 'leader');
  standby = await managedMember(sandbox, postgres, 'standby');
  await leader.server.bootstrap(leader.plan(), allowed, never);
  await leader.query('create table t (i int)');
  await standby.server.clone(upstreamOf(leader), leader.url, never);
  await standby.server.start(standby.plan(leader), null, never);
});
afterAll(() => sandbox.close());

const compared = (): Promise<CheckpointFound> => standby.server.compareWal(upstreamOf(leader), leader.url, never);

const caughtUp = (): Promise<unknown> =>
  eventually(
    async () => {
      const [end] = await leader.query<{ lsn: string }>('select pg_current_wal_lsn()::text as lsn');
      const [row] = await standby.query<{ has: boolean }>(
        `select pg_last_wal_replay_lsn() >= '${end?.lsn ?? ''}' as has`,
      );
      return row?.has === true;
    },
    { what: 'the standby to have everything' },
  );

/** Whoever started it by hand had no signal file, and no agent saw it. */
async function runAlone(sql: string): Promise<void> {
  const { settings, dataDir } = standby;
  await standby.server.stop('fast', never);
  await rm(join(dataDir, 'standby.signal'));
  const user = await serverUserOf(dataDir, null);
  const work = { settings, place: placeOf(settings), alone: oneAtATime(), user };
  await startServer(work, standby.plan(), 'as_it_is', never);
  await standby.query(sql);
  await standby.server.stop('fast', never);
}

test('a standby has the checkpoints of its leader, those of its restartpoints and of its own end included', async () => {
  expect(await compared()).toBe('held');
  for (let round = 0; round < 3; round += 1) {
    await leader.query('insert into t select generate_series(1, 1000)');
    await leader.query('checkpoint');
    await caughtUp();
    await standby.query('checkpoint');
    await leader.query('insert into t select 1');
    await caughtUp();
    expect(await compared()).toBe('held');
  }
  await standby.server.stop('fast', never);
  expect(await compared()).toBe('held');
  await leader.server.restart(leader.plan(), never);
  await standby.server.start(standby.plan(leader), null, never);
  expect(await compared()).toBe('held');
});

test('what it wrote when it was run alone is found, before the leader gets as far and after that, stopped or running', async () => {
  await runAlone('insert into t select generate_series(1, 20000)');
  expect(await standby.server.inspect(never)).toMatchObject({ isStandby: false, control: { state: 'shut down' } });
  expect(await compared()).toBe('missing');
  await leader.query('insert into t select generate_series(1, 40000)');
  expect(await compared()).toBe('missing');
  // By now its own WAL is written over with the leader's.
  await standby.server.start(standby.plan(leader), null, never).catch(() => undefined);
  expect(await compared()).toBe('missing');
});
