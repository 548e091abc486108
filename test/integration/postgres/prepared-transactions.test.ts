import { expect, onTestFinished, test } from 'vitest';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { newestManagedMajor } from '../../support/majors.ts';
import { allowed, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const parameters = { max_prepared_transactions: '4', wal_log_hints: 'on', wal_keep_size: '256MB' };

test('a rewound server keeps the transactions that were prepared before and after it diverged', async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const postgres = await findPostgres(await newestManagedMajor());
  const old = await managedMember(sandbox, postgres, 'old');
  const next = await managedMember(sandbox, postgres, 'next');
  await old.server.bootstrap(old.plan(undefined, parameters), allowed, never);
  await old.query(`begin; create table earlier (); prepare transaction 'earlier'`);
  await next.server.clone(upstreamOf(old), old.url, never);
  await next.server.start(next.plan(old, parameters), null, never);
  await next.server.promote(2, 1, null, never);
  await old.query('create table diverged ()');
  await old.server.stop('fast', never);
  await next.query('create table between_them ()');
  await next.query(`begin; create table later (); prepare transaction 'later'`);
  await next.query('checkpoint');

  await old.server.rewind(upstreamOf(next), next.url, never);
  await old.server.start(old.plan(next, parameters), null, never);
  await eventually(() => old.query('select from between_them'), { what: 'the rewound standby', timeoutMs: 60_000 });
  await old.server.promote(3, 2, null, never);
  expect(await old.query('select gid from pg_prepared_xacts order by gid')).toEqual([
    { gid: 'earlier' },
    { gid: 'later' },
  ]);
});
