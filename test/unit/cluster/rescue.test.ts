import { describe, expect, test } from 'vitest';
import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { assess } from '../../../src/cluster/assessment.ts';
import { rescueHint, resumeWarning } from '../../../src/cluster/rescue-words.ts';
import { rescueIn } from '../../../src/cluster/rescue.ts';
import type { ClusterKeys, Key, Member } from '../../../src/domain/cluster.ts';
import { wordsOf } from '../../../src/domain/hints/hint.ts';
import type { Bid } from '../../../src/domain/lead.ts';
import { bidding, leadConfig, managedKeys, memberKeyOf, vacantKeys } from '../../support/lead.ts';
import { aKey, aStatus } from '../../support/turns.ts';

const unfit = (unfitCode: string, over: Partial<Bid> = {}): Partial<Bid> => ({ unfit: unfitCode, unfitCode, ...over });
const keysOf = (members: Record<string, Key<Member>>, over: Partial<ClusterKeys> = {}): ClusterKeys =>
  vacantKeys({ members: new Map(Object.entries(members)), status: aKey(aStatus({ optime: 0x9000n })), ...over });
const pair = (beta: Partial<Bid>, gamma: Partial<Bid>, over?: Partial<ClusterKeys>): ClusterKeys =>
  keysOf({ beta: bidding('beta', beta), gamma: bidding('gamma', gamma) }, over);
const said = (keys: ClusterKeys): string => sayOutlook(assess(keys).outlook);
const paused = { config: aKey(leadConfig({}, { pause: true })), configText: '{"pause":true}' };

describe('where no member takes over, status', () => {
  test('names the furthest one, the positions, the loss and one command', () => {
    expect(said(pair(unfit('lags'), unfit('lags', { position: 0x7000n }))).split('Hint: ')[1]).toBe(
      'if possible, first start alpha, which may have more commits; ' +
        'gamma (timeline 1, 0/7000) has the most data, before beta (timeline 1, 0/5000); ' +
        "at least 8 kB of the last leader's WAL would be lost; " +
        'make sure that no primary is running, also on alpha, then run `slotkeeper failover --candidate gamma`. ' +
        'Risk: any commit that the new primary lacks is lost.',
    );
  });

  test.each<[string, Partial<Bid>]>([
    ['an older timeline', unfit('old_timeline', { position: 0x8000n })],
    ['WAL that a later leader did not build on', unfit('superseded_wal', { timeline: 3 })],
    ['no room for its promotion', unfit('no_room', { timeline: 3 })],
    ['an obstacle that this release does not know', unfit('of_a_later_release', { timeline: 3 })],
  ])('passes over a member with %s', (_what, beta) => {
    expect(said(pair(beta, unfit('lags', { timeline: 2 })))).toMatch(/--candidate gamma`\. Risk: [^`]+$/);
  });

  test('prefers the synchronous standby at equal positions', () => {
    const synchronous = {
      sync: aKey({ leader: 'alpha', standbys: ['gamma'] }),
      config: aKey(leadConfig({ synchronousMode: true })),
    };
    expect(rescueIn(pair(unfit('lags'), unfit('lags'), synchronous))?.candidate?.name).toBe('gamma');
  });

  test('counts as lost what a member that cannot lead has beyond the last report', () => {
    expect(rescueIn(pair(unfit('no_room', { position: 0xb000n }), unfit('lags', { position: 0x9000n })))?.lacks).toBe(
      0x2000n,
    );
  });

  test('says so if a failover must follow the resume', () => {
    const lease = aKey({ state: 'basic', unfenced: { leader: 'alpha' } }) as ClusterKeys['lease'];
    expect(said(pair(unfit('server_down'), unfit('server_down'), { ...paused, lease }))).toMatch(
      /two steps.*run `slotkeeper resume`/,
    );
  });

  test('prints no command that would fail', () => {
    const hint = said(keysOf({ beta: bidding('beta', unfit('no_room')) }));
    expect(hint).toContain('Hint: start alpha; beta (timeline 1, 0/5000) cannot lead: no_room');
    expect(hint).not.toContain('slotkeeper failover');
  });

  test('does not know the loss in an empty Consul', () => {
    const empty = { terms: null, status: null };
    expect(said(pair(unfit('no_leader_record'), unfit('no_leader_record'), empty))).toMatch(
      /first start any member that is absent.*any commit that only an absent member has/,
    );
  });

  test('prints no failover beside a primary without an agent', () => {
    const beta = bidding('beta', unfit('not_taken_over'));
    const heard = new Map([['old.test:5432', 'primary']] as const);
    const fed = { ...beta, value: { ...beta.value!, extras: { ...beta.value!.extras!, heard } } };
    const told = said(keysOf({ beta: fed }, { terms: null, status: null }));
    expect(told).toContain('Hint: start an agent beside old.test:5432');
    expect(told).not.toMatch(/slotkeeper failover|cannot write/);
  });

  test('advises no restore while a cluster is about to be created', () => {
    const empty = { beta: bidding('beta', unfit('no_data')) };
    expect(rescueIn(keysOf(empty, { terms: null, initialize: null }))).toBeNull();
    expect(said(keysOf(empty, { terms: null }))).toContain('restore one from a backup');
  });

  test('resumes a paused cluster whose last leader is there, and otherwise forces the failover', () => {
    const withAlpha = keysOf(
      { alpha: bidding('alpha', unfit('paused'), { role: 'replica' }), beta: bidding('beta', unfit('paused')) },
      paused,
    );
    expect(said(withAlpha)).toContain('Hint: `slotkeeper resume`');
    expect(said(pair(unfit('paused'), unfit('paused'), paused))).toContain('--candidate beta --primary-stopped`');
  });
});

test('a takeover is not called imminent once the candidate says that it waits', () => {
  expect(said(pair({}, {}))).toContain('is about to take over');
  const waiting = pair({ waits: 'the lease lasts' }, {});
  expect(said(waiting)).toContain('is next, but cannot take over yet (the lease lasts)');
  expect(JSON.stringify(assess(waiting).concerns)).not.toContain('about to take over');
});

test('names in the command stay text', () => {
  const rescue = rescueIn(keysOf({ '-b $x': bidding('-b $x', unfit('lags')) }))!;
  expect(wordsOf(rescueHint(rescue, 'my shop'))).toMatch(/`slotkeeper failover 'my shop' --candidate='-b \$x'`$/);
  expect(wordsOf(rescueHint(rescue, '-s'))).toMatch(/`slotkeeper failover --candidate='-b \$x' -- -s`$/);
});

test('resume warns only if it may leave the cluster without a primary', () => {
  expect(resumeWarning(managedKeys(paused))).toBeNull();
  expect(resumeWarning(pair(unfit('paused'), unfit('lags'), paused))).toBeNull();
  expect(resumeWarning(pair(unfit('not_synchronous'), unfit('lags'), paused))).toContain('stays without a primary');
  const byHand = keysOf(
    { beta: bidding('beta', unfit('paused')), gamma: memberKeyOf('gamma', { role: 'primary' }) },
    paused,
  );
  expect(resumeWarning(byHand)).toContain('gamma runs as a primary without the leader key');
});
