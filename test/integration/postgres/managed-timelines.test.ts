import { chmod, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { writeOwned } from '../../sandbox/base-backup.ts';
import { findPostgres } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { isCiSelection } from '../../support/extent.ts';
import { testWhere } from '../../support/where.ts';
import { allowed, type ManagedMember, managedMember, upstreamOf } from './managed-members.ts';
import { never } from './servers.ts';

const postgres = await findPostgres(15);

/** A number is taken that nobody wrote on: an earlier leader may have been promoted to it, and nobody heard of it. */
describe('timelines with a number left out', () => {
  let sandbox: Sandbox;
  let one: ManagedMember;
  let two: ManagedMember;
  let three: ManagedMember;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    one = await managedMember(sandbox, postgres, 'one');
    two = await managedMember(sandbox, postgres, 'two');
    three = await managedMember(sandbox, postgres, 'three');
    await one.server.bootstrap(one.plan(), allowed, never);
    await one.query('create table t (i int)');
    for (const standby of [two, three]) {
      await standby.server.clone(upstreamOf(one), one.url, never);
      await standby.server.start(standby.plan(one), null, never);
    }
  });
  afterAll(() => sandbox.close());

  const histories = async (member: ManagedMember): Promise<readonly string[]> =>
    (await readdir(join(member.dataDir, 'pg_wal'))).filter((name) => name.endsWith('.history')).sort();
  const count = async (member: ManagedMember): Promise<number> => {
    const [row] = await member.query<{ count: number }>('select count(*)::int from t');
    return row?.count ?? 0;
  };

  test('a standby that crashes on the new timeline comes back with all that it had received', async () => {
    await one.server.stop('fast', never);
    await two.server.promote(9, 2, null, never);
    expect(await histories(two)).toEqual(['00000002.history', '00000003.history']);
    await three.server.follow(three.plan(two), never);
    await two.query('insert into t select generate_series(1, 100)');
    await eventually(async () => (await count(three)) === 100, { what: 'the rows on the new timeline' });
    await three.server.stop('immediate', never);
    // on its own, as when it has taken the lead and then crashed
    await three.server.start(three.plan(), null, never);
    await eventually(async () => (await count(three)) === 100, { what: 'the rows to be there again' });
    await three.server.promote(12, 3, null, never);
    expect(await count(three)).toBe(100);
  });

  test('what was taken in vain, above every timeline that there is, is given back', async () => {
    await one.server.start(one.plan(), null, never);
    await one.server.stop('fast', never);
    expect(await histories(one)).toEqual([]);
    await expect(one.server.promote(13, 4, null, never)).rejects.toThrow();
    expect(await histories(one)).toEqual(['00000002.history', '00000003.history', '00000004.history']);
    await one.server.start(one.plan(three), null, never);
    await eventually(async () => (await count(one)) === 100, { what: 'the rows of the others' });
    expect(await histories(one)).toEqual(await histories(three));
  });
});

test('a history whose positions do not ascend refuses only the rewind that would keep undone changes', async () => {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  const former = await managedMember(sandbox, postgres, 'former');
  const successor = await managedMember(sandbox, postgres, 'successor');
  const restored = await managedMember(sandbox, postgres, 'restored');
  const value = async (member: ManagedMember) => (await member.query<{ v: string }>('select v from t'))[0]?.v;
  await former.server.bootstrap(former.plan(), allowed, never);
  await former.query("create table t as select 'kept' as v");
  for (const standby of [successor, restored]) {
    await standby.server.clone(upstreamOf(former), former.url, never);
    await standby.server.start(standby.plan(former), null, never);
  }
  await restored.server.stop('fast', never);
  await former.query("update t set v = 'undone'");
  await former.query('checkpoint');
  await eventually(async () => (await value(successor)) === 'undone', { what: 'the update on the successor' });
  await successor.server.promote(9, 1, null, never);
  await successor.server.stop('fast', never);
  await former.server.stop('fast', never);
  // As `restore_command` would fetch it. Recovery then aims at timeline 2, and ends before its beginning.
  const history = join('pg_wal', '00000002.history');
  await writeOwned(join(restored.dataDir, history), await readFile(join(successor.dataDir, history), 'utf8'));
  await restored.server.start(restored.plan(), null, never);
  await restored.server.promote(12, 2, null, never);

  await expect(former.server.rewind(upstreamOf(restored), restored.url, never)).rejects.toMatchObject({
    trouble: 'other',
    message: expect.stringContaining('pg_rewind would go back only to') as string,
  });
  await successor.server.rewind(upstreamOf(restored), restored.url, never);
  await successor.server.start(successor.plan(restored), null, never);
  await eventually(async () => (await value(successor)) === 'kept', { what: 'the row of the restored server' });
});

describe('a rewind from a timeline that the source does not have', () => {
  const values = async (member: ManagedMember) =>
    (await member.query<{ v: string }>('select v from t order by v')).map(({ v }) => v);

  async function setFullPageWrites(member: ManagedMember, value: 'on' | 'off') {
    await member.query(`alter system set full_page_writes = ${value}`);
    await member.query('select pg_reload_conf()');
    await expect.poll(() => member.query('show full_page_writes')).toEqual([{ full_page_writes: value }]);
  }

  async function threeMembers() {
    const sandbox = await Sandbox.open();
    onTestFinished(() => sandbox.close());
    const source = await managedMember(sandbox, postgres, 'source');
    const promoted = await managedMember(sandbox, postgres, 'promoted');
    const standby = await managedMember(sandbox, postgres, 'standby');
    await source.server.bootstrap(source.plan(), allowed, never);
    await source.query("create table t as select 'kept' as v");
    for (const member of [promoted, standby]) {
      await member.server.clone(upstreamOf(source), source.url, never);
      await member.server.start(member.plan(source), null, never);
    }
    // A promotion's checkpoint is spread over minutes if there are many dirty pages.
    await source.query('create table filler as select generate_series(1, 200000)');
    await source.query("insert into t values ('last')");
    for (const member of [promoted, standby])
      await eventually(async () => (await values(member)).includes('last'), { what: 'the last common row' });
    return { source, promoted, standby };
  }

  test('undoes what a standby has replayed before the first checkpoint of that timeline', async () => {
    const { source, promoted, standby } = await threeMembers();
    await standby.server.stop('fast', never);
    await promoted.query('select pg_promote()');
    await promoted.query("insert into t values ('undone')");
    await standby.server.start(standby.plan(promoted), null, never);
    await eventually(async () => (await values(standby)).includes('undone'), { what: 'the row of timeline 2' });
    await standby.server.stop('fast', never);
    expect(await promoted.query('select timeline_id from pg_control_checkpoint()')).toEqual([{ timeline_id: 1 }]);
    await promoted.server.stop('immediate', never);

    // pg_rewind refuses such a source, which it finds out after the standby's recovery.
    await setFullPageWrites(source, 'off');
    await expect(standby.server.rewind(upstreamOf(source), source.url, never)).rejects.toThrow('full_page_writes');
    expect(await readdir(standby.dataDir)).toContain('standby.signal');
    await setFullPageWrites(source, 'on');

    await standby.server.rewind(upstreamOf(source), source.url, never);
    await source.query("insert into t values ('new')");
    await standby.server.start(standby.plan(source), null, never);
    await expect.poll(() => values(standby), { timeout: 30_000 }).toEqual(['kept', 'last', 'new']);
  });

  testWhere(!isCiSelection)(
    "is not blamed on the data if the source's history file is missing or unreadable",
    async () => {
      const { source: former, promoted } = await threeMembers();
      await promoted.server.promote(9, 1, null, never);
      await former.query("insert into t values ('undone')");
      await former.server.stop('fast', never);
      const history = join(promoted.dataDir, 'pg_wal', '00000002.history');
      const rewind = () => former.server.rewind(upstreamOf(promoted), promoted.url, never);
      const refusal = {
        trouble: 'refused',
        message: expect.stringMatching(/history of promoted is not readable.*00000002\.history/) as string,
      };
      await rename(history, `${history}.away`);
      await expect(rewind()).rejects.toMatchObject(refusal);
      await rename(`${history}.away`, history);
      await chmod(history, 0);
      await expect(rewind()).rejects.toMatchObject(refusal);
      await chmod(history, 0o600);

      // A copy needs no such privilege.
      await promoted.query('revoke execute on function pg_read_binary_file(text) from rewinder');
      await expect(rewind()).rejects.toMatchObject({
        trouble: 'other',
        message: expect.stringContaining('may not execute pg_read_binary_file(text) on promoted') as string,
      });
      await promoted.query('grant execute on function pg_read_binary_file(text) to rewinder');

      await rewind();
      await promoted.query("insert into t values ('new')");
      await former.server.start(former.plan(promoted), null, never);
      await expect.poll(() => values(former), { timeout: 30_000 }).toEqual(['kept', 'last', 'new']);
    },
  );

  test('leaves a crashed standby able to follow its primary if it is refused', async () => {
    const { source: primary, promoted, standby } = await threeMembers();
    await promoted.server.promote(9, 1, null, never);
    await rm(join(promoted.dataDir, 'pg_wal', '00000002.history'));
    await standby.server.stop('immediate', never);
    await expect(standby.server.rewind(upstreamOf(promoted), promoted.url, never)).rejects.toThrow('00000002.history');

    await primary.query("insert into t values ('new')");
    await standby.server.start(standby.plan(primary), null, never);
    await expect.poll(() => values(standby), { timeout: 30_000 }).toEqual(['kept', 'last', 'new']);
  });
});
