import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { Led } from '../../../../src/domain/disk.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { Bid } from '../../../../src/domain/lead.ts';
import { noLeadMemory } from '../../../../src/manage/view/lead-memory.ts';
import { heirsAwaitedBecause } from '../../../../src/manage/view/no-record.ts';
import { sessionId } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aRequest,
  bidding,
  joined,
  leadConfig,
  type LeadPieces,
  managed,
  membersKey,
  vacantKeys,
  withBidRead,
} from '../../../support/lead.ts';
import { actionsOf, after, done, holdOf, kindsOf, later } from '../../../support/situations.ts';
import { aKey, aStandbyLook, nowMs, someKeys, systemIdentifier } from '../../../support/turns.ts';

/** A scope in which nobody has ever led, and whom its members' keys are of. */
const unledKeys = (over: Partial<ClusterKeys> = {}): ClusterKeys =>
  vacantKeys({ terms: null, status: null, history: null, ...over });
const found: LeadPieces = {
  ...noLeadMemory(nowMs - 60_000),
  mayWriteSinceMs: null,
  vacant: { sinceMs: nowMs - 60_000, after: 0, openSinceMs: nowMs - 60_000 },
};
/** `beta`, a minute after its agent was started. */
const beta = (keys: Partial<ClusterKeys> = {}, pieces: Parameters<typeof managed>[1] = {}): View =>
  managed('beta', { keys: unledKeys(keys), ...pieces, lead: joined(found, pieces.lead) });
const cut = { receiver: null } as const;
const bidOf = (view: View) => actionsOf(view, 'publish_member')[0]?.member.extras?.bid ?? null;
const byHand = { failover: aRequest({ leader: null, candidate: 'beta' }) };

describe('a standby that is taken over before its primary', () => {
  test('waits for the agent beside that, and says so', () => {
    const view = beta();
    expect(kindsOf(view)).not.toContain('acquire_leader');
    expect(holdOf(view, 'leader key')).toContain('it streams from alpha.test:5432, which no agent');
    expect(bidOf(view)?.unfit).toContain('it streams from alpha.test:5432');
    const problem = problemsOf(withBidRead(view)).find(({ code }) => code === 'not_taken_over');
    expect(textOf(problem?.fix ?? null)).toContain('slotkeeper failover demo --candidate beta');
  });

  test('waits also while that primary is started again', () => {
    expect(kindsOf(beta({}, { look: cut }))).not.toContain('acquire_leader');
  });

  test('waits also if its agent has started it without an upstream', () => {
    const settings = { ...aStandbyLook().settings, upstreamHost: null };
    const view = beta({}, { look: { ...cut, settings } });
    expect(holdOf(view, 'leader key')).toContain('its data is not known to have last run as the primary');
    expect(textOf(problemsOf(withBidRead(view)).find(({ code }) => code === 'no_leader')?.fix ?? null)).toContain(
      '--candidate beta',
    );
  });

  test('waits for a member that reports a running primary, even if an operator asks', () => {
    const members = new Map([...unledKeys().members, ['alpha', someKeys().members.get('alpha')!]]);
    expect(holdOf(beta({ ...byHand, members }), 'leader key')).toContain('alpha');
    expect(kindsOf(beta({ ...byHand, members }))).not.toContain('acquire_leader');
  });

  test('leads when an operator says so', () => {
    expect(kindsOf(beta(byHand))).toContain('acquire_leader');
  });
});

describe('in a Consul that has lost everything', () => {
  const wrote = (led?: Led, isCopied?: true): LeadPieces => ({
    data: {
      ledUnder: 'service/shop',
      writtenUnder: {
        member: 'beta',
        systemIdentifier,
        term: 5_000,
        ...(led && { led }),
        ...(isCopied && { isCopied }),
      },
    },
  });
  const leads = (lead: LeadPieces, gamma?: Partial<Bid>): boolean => {
    const key = bidding('gamma', { after: 0, ...gamma });
    const value = { ...key.value!, extras: { ...key.value!.extras!, knowsQuorum: true as const } };
    const members = new Map([...membersKey('beta'), ...(gamma ? [['gamma', { ...key, value }] as const] : [])]);
    return kindsOf(beta({ members }, { lead, look: cut })).includes('acquire_leader');
  };
  const unfit = { unfit: 'not by itself' };

  test('data that last ran as the primary leads once its heirs have shown no more', () => {
    const lead = wrote({ timeline: 1, heirs: ['gamma'] });
    expect(leads(wrote({ timeline: 1, heirs: [] }))).toBe(true);
    expect(leads(lead)).toBe(false);
    expect(leads(lead, unfit)).toBe(true);
    expect(leads(lead, { ...unfit, isProvisional: true })).toBe(false);
    expect(leads(lead, { ...unfit, position: 0n })).toBe(false);
    expect(leads(lead, { ...unfit, position: 0n, unfitCode: 'no_data' })).toBe(false);
    expect(leads(wrote({ timeline: 1, heirs: [] }), { ...unfit, timeline: 2 })).toBe(false);
  });

  test.each<[string, LeadPieces]>([
    ['a standby', { data: { ledUnder: 'service/shop' } }],
    ['a former primary that has followed another', wrote({ timeline: 0, heirs: [] })],
    ["a copy of a primary's data", wrote({ timeline: 1, heirs: [] }, true)],
    ['a standby whose promotion was interrupted', wrote()],
    ['a standby that was run alone by hand', { data: { ledUnder: 'service/shop', wasStoppedPrimary: true } }],
  ])('%s does not lead by itself', (_what, lead) => expect(leads(lead)).toBe(false));

  test('a new agent beside a running primary waits until its heirs are in this Consul', () => {
    const writtenUnder = { member: 'alpha', systemIdentifier, term: 5_000, led: { timeline: 1, heirs: ['beta'] } };
    const started = (members: string[], config = leadConfig({})): View => {
      const keys = unledKeys({ members: new Map(members.flatMap((name) => [...membersKey(name)])) });
      return later(managed('alpha', { keys, config, lead: joined(found, { data: { writtenUnder } }) }), 100);
    };
    expect(holdOf(started(['alpha']), 'leader key')).toContain('beta may use another Consul');
    expect(kindsOf(started(['alpha']))).not.toContain('stop_server');
    expect(kindsOf(started(['alpha', 'beta']))).toContain('acquire_leader');
    expect(kindsOf(started(['alpha'], leadConfig({}, { pause: true })))).toContain('acquire_leader');
  });

  test('so does an agent that has kept running, unless it still has the session of its lease', () => {
    const view = managed('alpha', { keys: unledKeys({ members: membersKey('alpha') }) });
    const withSession = (session: string): View => {
      const { lead } = view.memory;
      const guard = { term: 5_000, deadlineMs: view.nowMs + 20_000, session };
      const data = { ...lead.data, recordedLed: { timeline: 1, heirs: ['beta'] } };
      const lastRecord = { keys: managed('alpha').consul.keys!, untilMs: view.nowMs };
      return { ...view, memory: { ...view.memory, lead: { ...lead, guard, data, lastRecord, lastLeader: null } } };
    };
    expect(heirsAwaitedBecause(withSession('of the other Consul'))).toEqual({
      code: 'heirs_absent',
      members: ['beta'],
    });
    expect(heirsAwaitedBecause(withSession(sessionId(view.session)!))).toBeNull();
  });

  test('the heirs of a leader include the members that are absent or tagged nofailover', () => {
    const roster = aKey(new Map([['delta', { connUrl: null, lastSeenWallMs: null }]]));
    const view = managed('alpha');
    const tagged = view.consul.keys!.members.get('beta')!;
    const members = new Map([
      ['gamma', { ...tagged, value: { ...tagged.value!, tags: { ...tagged.value!.tags, nofailover: true } } }],
    ]);
    const keys = { ...view.consul.keys!, roster, members: new Map([...view.consul.keys!.members, ...members]) };
    const [record] = actionsOf({ ...view, consul: { ...view.consul, keys } }, 'record_term');
    expect(record?.led.heirs).toEqual(['beta', 'delta', 'gamma']);
  });

  test('a stopped primary that no agent has managed yet leads', () => {
    expect(leads({ data: { wasStoppedPrimary: true } })).toBe(true);
  });
});

describe('data that was last led under another scope', () => {
  const lead = { data: { ledUnder: 'service/other' } };
  const why = 'its data last belonged to service/other';

  test('is not led before an operator says so', () => {
    const view = beta({}, { lead, look: cut });
    expect(kindsOf(view)).not.toContain('acquire_leader');
    expect(holdOf(view, 'leader key')).toContain(why);
    expect(problemsOf(view).map(({ code }) => code)).toContain('led_elsewhere');
    expect(kindsOf(beta(byHand, { lead, look: cut }))).toContain('acquire_leader');
  });

  test('a primary that runs there is neither led nor stopped', () => {
    const keys = unledKeys({ members: membersKey('alpha') });
    const view = later(
      managed('alpha', { keys, lead: joined(found, { ...lead, mayWriteSinceMs: nowMs - 60_000 }) }),
      60_000,
    );
    expect(kindsOf(view)).not.toContain('stop_server');
    expect(kindsOf(view)).not.toContain('acquire_leader');
    expect(holdOf(view, 'leader key')).toContain(why);
  });

  test('follows whoever leads here, and is then noted as of this scope', () => {
    const view = later(managed('beta', { lead }), 100);
    expect(actionsOf(view, 'record_scope')).toEqual([{ kind: 'record_scope', scope: 'service/shop' }]);
    const noted = after(view, [done({ kind: 'record_scope', scope: 'service/shop' }, null)]);
    expect(noted.memory.lead.data.ledUnder).toBe('service/shop');
    expect(kindsOf(later(noted, 10_000))).not.toContain('record_scope');
  });
});

test('the scope is noted by who leads and who follows, and not while nobody does', () => {
  expect(kindsOf(later(managed('alpha'), 100))).toContain('record_scope');
  expect(kindsOf(later(managed('beta', { look: aStandbyLook(cut) }), 100))).not.toContain('record_scope');
  expect(kindsOf(beta({ config: aKey(managed('beta').config) }))).not.toContain('record_scope');
});
