import type { Turn } from '../../../src/agent/plan/plan.ts';
import type { ClusterKeys, HistoryEntry, Member, SlotHistoryEntry, StatusExtras } from '../../../src/domain/cluster.ts';
import type { DynamicConfig } from '../../../src/domain/config.ts';
import type { ConsumerReport } from '../../../src/domain/consumer.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import type { Problem } from '../../../src/domain/problem.ts';
import type { Progress } from '../../../src/domain/progress.ts';
import { type Reason, sentenceOf } from '../../../src/domain/reason.ts';
import type { Tenure } from '../../../src/domain/records.ts';
import type { SlotVerdict, Verdict } from '../../../src/domain/slot.ts';
import type { AgentEvent } from '../../../src/report/event/event.ts';
import type { View } from '../../../src/turn/view.ts';
import { withLead } from '../../support/lead.ts';
import {
  aKey,
  aLogicalReport,
  aMember,
  aStatus,
  aTurn,
  because,
  nowMs,
  nowWallMs,
  sessionOf,
  someKeys,
} from '../../support/turns.ts';

const gib = 1_024n ** 3n;
const written = 42n * gib;
const minutes = 60_000;

/** A standby, as far as it differs from one that streams and has every slot. */
interface Standby {
  readonly upstream?: string;
  readonly lagBytes?: bigint;
  readonly slots?: Readonly<Record<string, Verdict>>;
  readonly isGone?: boolean;
  readonly site?: string;
  readonly problems?: readonly string[];
  readonly over?: Partial<Member>;
  readonly progress?: Progress;
}

interface Cluster {
  readonly leader?: string | null;
  readonly primary?: string;
  readonly site?: string;
  /** What the primary's agent says. */
  readonly problems?: readonly string[];
  readonly standbys: Readonly<Record<string, Standby>>;
  readonly slots: readonly string[];
  /** How consumers differ from one that is connected and keeps up. */
  readonly consumers?: Readonly<Record<string, Partial<ConsumerReport>>>;
  readonly extras?: Partial<StatusExtras>;
  readonly config?: Partial<DynamicConfig>;
  readonly configText?: string;
  readonly keys?: Partial<ClusterKeys>;
  /** Agents only observe, and somebody else promotes. */
  readonly isObserved?: boolean;
  /** WAL written since this state began. */
  readonly writtenBytes?: bigint;
}

const ready: Verdict = { kind: 'ready' };

function keysOf({
  primary = 'node1',
  leader = primary,
  site,
  problems = [],
  standbys,
  slots,
  consumers = {},
  extras,
  config,
  configText,
  keys,
  isObserved = false,
  writtenBytes = 0n,
}: Cluster): ClusterKeys {
  const optime = written + writtenBytes;
  const verdictsFor = (own: Readonly<Record<string, Verdict>>): Member['slots'] =>
    new Map(
      slots.map((slot): readonly [string, SlotVerdict] => {
        const verdict = own[slot] ?? ready;
        return [
          slot,
          { slot, type: 'logical', verdict, position: verdict.kind === 'not_ready' ? null : optime - 4_096n },
        ];
      }),
    );
  const usual = aMember('alpha');
  const allowed = config?.lead?.maximumLagOnFailoverBytes ?? defaultConfig.lead.maximumLagOnFailoverBytes;
  const extrasOf = (
    upstream: string | null,
    { lagBytes = 0n, problems = [], progress }: Standby = {},
  ): Member['extras'] => {
    const lags: Reason = { code: 'lags', bytes: lagBytes, allowed };
    const candidacy = isObserved ? null : { unfit: lagBytes > allowed ? sentenceOf(lags) : null };
    const position = optime - lagBytes;
    const bid = { after: 30, position, isProvisional: false, timeline: 4, unreadySlots: 0, priority: 1, unfit: null };
    return {
      ...{ ...usual.extras!, upstream, problems, serverVersionNum: 160_009 },
      ...(progress === undefined ? {} : { progress }),
      ...(leader === null ? { bid, candidacy: null } : { candidacy }),
    };
  };
  const reports = slots.map((slot, at): readonly [string, ConsumerReport] => [
    slot,
    {
      ...{ isConnected: true, sinceWallMs: nowWallMs - 41 * minutes + 3_000, isSinceExact: true },
      ...{
        clientAddress: `10.0.4.${at + 11}`,
        applicationName: `${slot}-cdc`,
        invalidAt: optime + 8n * gib,
        growth: 0,
      },
      ...consumers[slot],
    },
  ]);
  const leading: Member = {
    ...usual,
    ...{
      timeline: 4,
      xlogLocation: optime,
      site: site ?? null,
      slots: verdictsFor({}),
      extras: { ...extrasOf(null, { problems })!, consumers: new Map(reports) },
    },
    connUrl: 'postgres://node1.test:5432/postgres',
  };
  const members = Object.entries(standbys).map(([name, own]) => {
    const { upstream = primary, lagBytes = 0n, isGone = false } = own;
    const at = optime - lagBytes;
    const member = aMember(name, {
      ...{ timeline: 4, xlogLocation: at, receiveLsn: at, replayLsn: at, site: own.site ?? null },
      ...{ slots: verdictsFor(own.slots ?? {}), extras: extrasOf(upstream, own), ...own.over },
    });
    return [name, aKey(member, { session: isGone ? null : sessionOf(name) })] as const;
  });
  const logical = new Map(
    slots.map((slot, at) => [slot, aLogicalReport({ restartLsn: optime - BigInt((at % 7) + 1) * 9_000_000n })]),
  );
  const status = aStatus({ optime, slots: new Map(slots.map((slot) => [slot, optime - 4_096n])) });
  return someKeys({
    config: aKey({ ...defaultConfig, ...config }),
    configText:
      configText ??
      '{"ttl":30,"loop_wait":10,"slots":{"orders":{"type":"logical","database":"shop","plugin":"pgoutput"}}}',
    leader: leader === null ? null : aKey(leader, { modifyIndex: 30, session: sessionOf(leader) }),
    members: new Map([[primary, aKey(leading, { session: sessionOf(primary) })], ...members]),
    status: aKey({ ...status, extras: { ...status.extras!, timeline: 4, logical, ...extras } }),
    history: aKey(pastFailovers),
    slotHistory: aKey(pastSlots(slots)),
    leaderHistory: aKey(pastTenures),
    ...keys,
  });
}

const ago = (ms: number): string => new Date(nowWallMs - ms).toISOString();

const pastFailovers: readonly HistoryEntry[] = [
  {
    timeline: 1,
    lsn: 10n * gib,
    reason: 'no recovery target specified',
    timestamp: ago(40 * 1_440 * minutes),
    newLeader: 'node2',
  },
  {
    timeline: 2,
    lsn: 20n * gib,
    reason: 'no recovery target specified',
    timestamp: ago(1_444 * minutes),
    newLeader: 'node3',
  },
  {
    timeline: 3,
    lsn: 41n * gib,
    reason: 'no recovery target specified',
    timestamp: ago(41 * minutes),
    newLeader: 'node1',
  },
];

const pastTenures: readonly Tenure[] = (
  [
    ['node2', 'node1', 'switchover', 500, 40 * 1_440],
    ['node3', 'node2', 'host_lost', 14_000, 1_444],
    ['node1', 'node3', 'server_crash', 1_100, 41],
  ] as const
).map(([leader, from, cause, ms, minutesAgo], index) => ({
  ...{ leader, from, cause, timeline: index + 2, systemIdentifier: '1', major: 16, endedBy: null },
  ...{ sinceWallMs: nowWallMs - minutesAgo * minutes, downtime: { ms, isLowerBound: false } },
}));

function pastSlots(slots: readonly string[]): readonly SlotHistoryEntry[] {
  const verdicts = slots.map((slot): SlotVerdict => ({ slot, type: 'logical', verdict: ready, position: 40n * gib }));
  const [first = 'orders'] = slots;
  return [
    {
      ...{ timeline: 3, leader: 'node3', timestamp: ago(1_444 * minutes), slots: verdicts.slice(1) },
      gaps: [{ slot: first, from: 19n * gib, to: null, why: 'it was not on the server that was promoted' }],
    },
    { timeline: 4, leader: 'node1', timestamp: ago(41 * minutes), slots: verdicts, gaps: [] },
  ];
}

/** A turn of `self` that sees these keys. */
function turnOf(self: string, keys: ClusterKeys, view: Partial<View> = {}, problems: readonly Problem[] = []): Turn {
  const usual = aTurn('beta');
  const consul: View['consul'] = { contact: { kind: 'good', atMs: nowMs }, keys };
  const verdicts = [...(keys.members.get(self)?.value?.slots.values() ?? [])];
  return {
    view: {
      ...usual.view,
      self: { ...usual.view.self, scope: 'shop', name: self, ha: 'manage' },
      consul,
      verdicts,
      ...view,
    },
    plan: { ...usual.plan, problems },
  };
}

const usualSlots = ['audit', 'billing', 'orders', 'search'];
const notHere: Verdict = {
  kind: 'not_ready',
  reason: {
    code: 'told',
    as: 'not_here',
    text: 'not on this standby yet: copying it requires a restart, which failover_slots.restart does not allow',
  },
};
const lost: Verdict = {
  kind: 'lost',
  reason: { code: 'told', as: 'invalidated', text: 'PostgreSQL invalidated it here: wal_removed' },
};

export interface State {
  readonly turn: Turn;
  readonly events?: readonly AgentEvent[];
}

const healthy: Cluster = {
  standbys: { node2: { site: 'fra' }, node3: { site: 'ams', lagBytes: 700_000n } },
  site: 'fra',
  slots: usualSlots,
};

/** The cluster at `secondsAgo`, for the charts. */
export function earlier(secondsAgo: number): Turn {
  const busy = secondsAgo > 1_200 && secondsAgo < 1_900 ? 700_000_000n : 0n;
  const standbys = { node2: {}, node3: { lagBytes: 1_000_000n + busy } };
  return turnOf('node2', keysOf({ ...healthy, standbys, writtenBytes: -BigInt(secondsAgo) * 2_300_000n }));
}

const toldAtNight: readonly AgentEvent[] = [
  { kind: 'member_joined', member: 'node3', isEcho: false },
  { kind: 'leader_changed', from: 'node3', to: 'node1' },
  { kind: 'consul_unreachable', why: 'connect ECONNREFUSED 127.0.0.1:8500', ageMs: 12_000, leadsForMs: null },
  { kind: 'consul_reachable', outageMs: 14_000 },
];

const vacant = { sinceMs: nowMs - 4_000, after: 30, pausedUntilMs: null, openSinceMs: null, isKeyDelayed: false };

const oddName = '<img src=x onerror=alert(1)>';

export const states = {
  healthy: { turn: turnOf('node2', keysOf(healthy)), events: toldAtNight },

  'at risk': {
    turn: turnOf(
      'node1',
      keysOf({
        ...healthy,
        standbys: {
          node2: { slots: { billing: notHere, search: notHere }, problems: ['restart_never'] },
          node3: {
            ...{ slots: { billing: notHere, audit: lost }, problems: ['restart_never'], lagBytes: 900_000_000n },
            over: {
              pendingRestart: true,
              pendingRestartReason: new Map([['max_connections', { from: '100', to: '400' }]]),
            },
          },
        },
      }),
    ),
    events: toldAtNight,
  },

  'failing over': {
    turn: turnOf(
      'node2',
      keysOf({
        ...healthy,
        leader: null,
        keys: { members: withoutSession(keysOf({ ...healthy, leader: null }), 'node1') },
      }),
      { memory: withLead(aTurn('beta').view, { vacant }).memory },
    ),
  },

  split: {
    turn: turnOf(
      'node2',
      keysOf({
        ...healthy,
        standbys: { node2: {}, node3: { over: { role: 'primary', timeline: 5, replicationState: null } } },
        isObserved: true,
        problems: ['two_primaries'],
      }),
      {},
      [
        {
          ...{ code: 'two_primaries', severity: 'error', fix: 'stop PostgreSQL on node3' },
          what: 'several servers claim to be the primary: node1, node3',
        },
      ],
    ),
  },

  'a lone standby far behind': {
    turn: turnOf('node1', keysOf({ ...healthy, standbys: { node2: { lagBytes: 900_000_000n } } })),
  },

  'far behind as allowed': {
    turn: turnOf(
      'node1',
      keysOf({
        ...healthy,
        standbys: { node2: {}, node3: { lagBytes: 900_000_000n } },
        config: { lead: { ...defaultConfig.lead, maximumLagOnFailoverBytes: 2 ** 40 } },
      }),
    ),
  },

  cloning: {
    turn: turnOf(
      'node1',
      keysOf({
        ...healthy,
        standbys: {
          ...healthy.standbys,
          node4: {
            over: {
              state: 'creating replica',
              role: 'uninitialized',
              slots: new Map(),
              timeline: null,
              xlogLocation: null,
              receiveLsn: null,
              replayLsn: null,
              replicationState: null,
            },
            progress: {
              operation: 'clone',
              source: 'node1',
              doneBytes: 12 * 2 ** 30,
              totalBytes: 30 * 2 ** 30,
              bytesPerSecond: 120 * 2 ** 20,
            },
          },
        },
      }),
    ),
    events: toldAtNight,
  },

  paused: { turn: turnOf('node2', keysOf({ ...healthy, config: { pause: true } })), events: toldAtNight },

  'Consul gone': {
    turn: turnOf('node2', keysOf(healthy), {
      consul: {
        contact: { kind: 'broken', sinceMs: nowMs - 95_000, why: 'connect ECONNREFUSED 127.0.0.1:8500' },
        keys: keysOf(healthy),
      },
    }),
  },

  'fifty slots on eight members': {
    turn: turnOf(
      'node2',
      keysOf({
        slots: Array.from({ length: 50 }, (_, at) => `tenant_${String(at).padStart(2, '0')}_changes`),
        standbys: {
          ...{ node2: {}, node3: { slots: { tenant_07_changes: notHere, tenant_31_changes: lost } }, node4: {} },
          ...{ node5: { upstream: 'node3' }, node6: { upstream: 'node3' }, node7: { upstream: 'node6' } },
          node8: { isGone: true },
        },
      }),
    ),
    events: toldAtNight,
  },

  'odd names': {
    turn: turnOf(
      'node2',
      keysOf({
        ...{ primary: oddName, slots: ['orders', '"><script>alert(1)</script>', 'a\u202Eb'] },
        standbys: {
          node2: { slots: { orders: { kind: 'not_ready', reason: because("<b>bold</b> password='secret'") } } },
        },
        configText: JSON.stringify({
          '<i>': { password: 'secret' },
          postgresql: { parameters: { a: '</table><script>' } },
        }),
      }),
    ),
    events: [{ kind: 'member_joined', member: oddName, isEcho: false }],
  },
} satisfies Readonly<Record<string, State>>;

/** A cluster that is healthy but for one consumer, whose slot is about to exceed `max_slot_wal_keep_size`. */
export const consumerGone: State = {
  turn: turnOf(
    'node1',
    keysOf({
      ...healthy,
      consumers: {
        search: {
          isConnected: false,
          sinceWallMs: nowWallMs - 9 * minutes,
          invalidAt: written + 2n * gib,
          growth: 2 ** 20,
        },
      },
    }),
  ),
  events: [{ kind: 'consul_unreachable', why: 'no route to host; '.repeat(20), ageMs: 12_000, leadsForMs: null }],
};

function withoutSession({ members }: ClusterKeys, name: string): ClusterKeys['members'] {
  return new Map([...members].map(([one, key]) => [one, one === name ? { ...key, session: null } : key]));
}
