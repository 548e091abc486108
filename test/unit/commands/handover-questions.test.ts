import { describe, expect, it } from 'vitest';
import {
  askForHandover,
  candidateTable,
  type HandoverAnswers,
  otherSiteText,
} from '../../../src/commands/handover/handover-questions.ts';
import { tableLines } from '../../../src/commands/terminal/table.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import type { RemoteReport } from '../../../src/domain/remote-slots.ts';
import { key, keys, member, plain } from './some-cluster.ts';

const away = member({ tags: { ...noTags, nofailover: true } });
const members = new Map([...keys.members, ['pg4', key(away)]]);
const cluster: ClusterKeys = {
  ...keys,
  members: new Map([...members].map(([name, one]) => [name, { ...one, session: name }])),
};
const running: ClusterKeys = { ...cluster, config: null };
const nothing = { leader: null, candidate: null, site: null, scheduled: null };

describe('before a switchover', () => {
  it('shows of each candidate how far it is behind, and which slots would lose their place', () => {
    expect(tableLines(candidateTable(cluster), { ...plain, columns: 80 })).toEqual([
      '+ Candidates --------+-----------+-------------+-------------------------------+',
      '| Member | State     | Lag in MB | Slots ready | Slots at risk                 |',
      '+--------+-----------+-----------+-------------+-------------------------------+',
      '| pg2    | streaming |        12 |      1 of 2 | orders (waits for a restart)  |',
      '| pg3    | unknown   |   unknown |      0 of 1 | orders (its key cannot be     |',
      '|        |           |           |             | read)                         |',
      '+--------+-----------+-----------+-------------+-------------------------------+',
    ]);
  });

  const asked = async (
    action: 'switchover' | 'failover',
    given: HandoverAnswers,
    of: ClusterKeys,
    ...answers: string[]
  ) => {
    const questions: string[] = [];
    const said = await askForHandover(action, given, of, (question) => {
      questions.push(question);
      return Promise.resolve(answers.shift() ?? '');
    });
    return { questions, said };
  };

  it('asks for the leader, the candidate and the time, each with what holds without an answer', async () => {
    const { questions, said } = await asked('switchover', nothing, running, '', ' pg2 ', 'now');
    expect(questions).toEqual([
      'Leader [pg1]: ',
      'Candidate (pg2) [the best one]: ',
      'When, e.g. 2030-01-02T03:04 [now]: ',
    ]);
    expect(said).toEqual({ leader: null, candidate: 'pg2', site: null, scheduled: 'now' });
  });

  it('asks for no time in a pause, and for nothing when the candidate is named', async () => {
    const { questions } = await asked('switchover', { ...nothing, leader: 'pg1' }, cluster);
    expect(questions).toEqual(['Candidate (pg2): ']);
    expect((await asked('switchover', { ...nothing, candidate: 'pg2' }, running)).questions).toEqual([]);
  });

  it('asks for nothing when a site is named, and shows only those who are there', async () => {
    expect((await asked('switchover', { ...nothing, site: 'dc2' }, running)).questions).toEqual([]);
    const there = { ...running, members: new Map([...running.members, ['pg5', key(member({ site: 'dc2' }))]]) };
    expect(candidateTable(there, 'dc2').rows.map(([name]) => name)).toEqual(['pg5']);
  });

  it('offers an asynchronous standby only for a failover', async () => {
    const synchronous = { ...cluster, config: key<never>(null), sync: key({ leader: 'pg1', standbys: [] }) };
    expect((await asked('switchover', nothing, synchronous)).questions[1]).toContain('(none is ready)');
    expect((await asked('failover', nothing, synchronous)).questions).toEqual(['Candidate (pg2): ']);
  });

  it('failover: asks for the candidate only', async () => {
    expect((await asked('failover', nothing, running, 'pg3')).said.candidate).toBe('pg3');
  });
});

describe('before a standby cluster is promoted', () => {
  const bothWrite = 'If the other site still runs, both will accept writes.';
  const fed = 'pg1 still receives WAL. Demote or stop the other cluster first.';

  const toldOf = (remote: Partial<RemoteReport> | null, replicationState: string | null) => {
    const heard = { end: 0x5000n, atWallMs: Date.UTC(2030, 0, 2), timeline: 1, catalogXmin: null, isDemoted: false };
    const status = keys.status!.value!;
    const extras = { ...status.extras!, ...(remote === null ? {} : { remote: { ...heard, ...remote } }) };
    const leader = member({ role: 'standby_leader', replicationState, receiveLsn: 0x4f00n, replayLsn: 0x4e00n });
    const members = new Map([['pg1', key(leader)]]);
    return otherSiteText({ ...keys, members, status: key({ ...status, optime: 0x4000n, extras }) }, 'pg1');
  };

  it('says when the other site was last heard of, and how much of its WAL is here', () => {
    const last = 'The other site last answered at 2030-01-02T00:00:00.000Z, when its WAL ended at 0/5000.';
    expect(toldOf({}, null)).toBe(`${last} This site has WAL up to 0/4F00. ${bothWrite}`);
    expect(toldOf({}, 'streaming')).toBe(`${fed} ${last} This site has WAL up to 0/4F00. ${bothWrite}`);
  });

  it('warns, too, where nothing is known of the other site', () => {
    for (const remote of [null, { atWallMs: 0 }]) expect(toldOf(remote, null)).toBe(bothWrite);
    expect(toldOf(null, 'streaming')).toBe(`${fed} ${bothWrite}`);
  });

  it('does not warn of a site that is demoted, which still streams what it has', () => {
    expect(toldOf({ isDemoted: true }, 'streaming')).toBe(
      "The server at the other site's address is now a standby, as it is after demote-cluster.",
    );
  });
});
