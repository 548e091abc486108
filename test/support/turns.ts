import { plan, type Plan, type Turn } from '../../src/agent/plan/plan.ts';
import { initialView } from '../../src/agent/view/fold.ts';
import {
  type ClusterKeys,
  type Key,
  type KeyStamp,
  type LogicalSlotReport,
  type Member,
  noKeys,
  type Status,
  type PatroniCandidate,
} from '../../src/domain/cluster.ts';
import { noTags } from '../../src/domain/config.ts';
import { defaultConfig } from '../../src/domain/default-config.ts';
import type { Ledger } from '../../src/domain/local.ts';
import type { Lsn } from '../../src/domain/lsn.ts';
import type { Reason } from '../../src/domain/reason.ts';
import type { ServerLook } from '../../src/domain/server.ts';
import type { LogicalSlot, PhysicalSlot, SlotPosition } from '../../src/domain/slot.ts';
import { verdictsOf } from '../../src/slots/view/verdict.ts';
import { noHealth } from '../../src/turn/health.ts';
import type { Self, View } from '../../src/turn/view.ts';

/**
 * A cluster at rest, seen by one of its members: `alpha` is the primary, `beta` streams from it, and both have the
 * logical slot `orders`, ready everywhere. Each builder makes one valid piece of it; a test names the field that it
 * is about and leaves the rest.
 */
export const scope = 'demo';
export const systemIdentifier = '7300000000000000001';
export const nowMs = 1_000_000;
export const nowWallMs = Date.UTC(2026, 0, 2, 3, 4, 5);

/** How far the WAL of `alpha` will not get before it says more. */
export const ceilingAtRest = 0x5000n + 32n * 1024n * 1024n;

export const sessionOf = (member: string): string => `session-${member}`;

export function aSelf(name: string, over: Partial<Self> = {}): Self {
  return {
    scope,
    prefix: `service/${scope}/`,
    name,
    connUrl: `postgres://${name}.test:5432/postgres`,
    apiUrl: `http://${name}.test:8008/patroni`,
    site: null,
    tags: noTags,
    agentVersion: '0.1.0',
    registerService: true,
    ha: 'observe',
    managed: null,
    ...over,
  };
}

export function aKey<T>(value: T | null, stamp: Partial<KeyStamp> & { readonly problem?: string } = {}): Key<T> {
  return { createIndex: 10, modifyIndex: 60, session: null, problem: null, ...stamp, value };
}

export function aLogicalSlot(over: Partial<LogicalSlot> = {}): LogicalSlot {
  return {
    type: 'logical',
    name: 'orders',
    database: 'shop',
    plugin: 'pgoutput',
    confirmedFlushLsn: 0x3000n,
    restartLsn: 0x2000n,
    catalogXmin: 700,
    active: false,
    temporary: false,
    twoPhase: false,
    walStatus: 'reserved',
    invalidation: null,
    failover: false,
    synced: false,
    identity: 'orders#1',
    snapshotOnDisk: true,
    startsWithoutSnapshot: null,
    walOnDisk: true,
    ...over,
  };
}

/** Where an advance has left a slot. */
export function aPosition(position: Lsn, over: Partial<SlotPosition> = {}): SlotPosition {
  return { position, restartLsn: 0x2000n, catalogXmin: 700, ...over };
}

export function aPhysicalSlot(over: Partial<PhysicalSlot> = {}): PhysicalSlot {
  return {
    type: 'physical',
    name: 'beta',
    restartLsn: 0x4000n,
    xmin: 700,
    catalogXmin: 700,
    active: true,
    temporary: false,
    walStatus: 'reserved',
    ...over,
  };
}

/** What a running primary (`alpha`) tells. */
export function aPrimaryLook(over: Partial<ServerLook> = {}): ServerLook {
  return {
    systemIdentifier,
    versionNum: 150_018,
    role: 'primary',
    timeline: 1,
    startedAtWallMs: nowWallMs - 3_600_000,
    // A new timeline has gone on beyond what its former leader's consumers may have read.
    currentLsn: (over.timeline ?? 1) > 1 ? ceilingAtRest : 0x5000n,
    receivedLsn: null,
    replayedLsn: null,
    replayPaused: false,
    replayedAtWallMs: null,
    receiver: null,
    settings: {
      walLevel: 'logical',
      effectiveWalLevel: null,
      maxReplicationSlots: 10,
      maxWalSenders: 10,
      hotStandbyFeedback: false,
      primarySlotName: '',
      closedToWriters: false,
      restoresFromArchive: false,
      upstreamHost: null,
      upstreamPort: null,
      upstreamDatabase: null,
      conninfoHasPassword: false,
      syncReplicationSlots: null,
      synchronizedStandbySlots: null,
      failoverSlotsExtension: null,
      outputPlugins: null,
      maxSlotWalKeepBytes: null,
      synchronousStandbyNames: '',
      synchronousCommit: 'on',
      fsync: true,
      fullPageWrites: true,
      logsHints: true,
    },
    privileges: {
      role: 'agent',
      superuser: true,
      replication: true,
      readBinaryFile: true,
      monitor: true,
      logStandbySnapshot: false,
      switchWal: true,
      checkFiles: true,
    },
    slots: [aPhysicalSlot(), aLogicalSlot()],
    missingPlugins: [],
    replication: [
      {
        applicationName: 'beta',
        clientAddress: '10.0.0.2',
        state: 'streaming',
        syncState: 'async',
        sentLsn: 0x5000n,
        replayLsn: 0x4f00n,
        slotName: 'beta',
        sinceWallMs: null,
      },
    ],
    checkpointerListens: true,
    oldestTransaction: null,
    databases: ['postgres', 'shop'],
    ...over,
  };
}

/** What a running standby (`beta`, streaming from `alpha`) tells. */
export function aStandbyLook(over: Partial<ServerLook> = {}): ServerLook {
  const primary = aPrimaryLook();
  return {
    ...primary,
    role: 'standby',
    currentLsn: null,
    receivedLsn: 0x5000n,
    replayedLsn: 0x4f00n,
    replayedAtWallMs: nowWallMs - 500,
    receiver: {
      status: 'streaming',
      senderHost: 'alpha.test',
      senderPort: 5432,
      slotName: 'beta',
      receivedTimeline: 1,
      sinceWallMs: null,
    },
    settings: {
      ...primary.settings,
      hotStandbyFeedback: true,
      primarySlotName: 'beta',
      upstreamHost: 'alpha.test',
      upstreamPort: 5432,
    },
    slots: [aLogicalSlot()],
    replication: [],
    ...over,
  };
}

export function aLogicalReport(over: Partial<LogicalSlotReport> = {}): LogicalSlotReport {
  return {
    database: 'shop',
    plugin: 'pgoutput',
    twoPhase: false,
    failover: false,
    restartLsn: 0x2000n,
    catalogXmin: 700,
    incarnation: 0x1000n,
    made: false,
    invalidation: null,
    ...over,
  };
}

/** The key `status` as `alpha` wrote it in its present term. */
export function aStatus(over: Partial<Status> = {}): Status {
  return {
    optime: 0x5000n,
    slots: new Map([
      ['beta', 0x4000n],
      ['orders', 0x3000n],
    ]),
    retainSlots: [],
    extras: {
      term: 30,
      timeline: 1,
      membersIndex: 50,
      logical: new Map([['orders', aLogicalReport()]]),
      physical: new Map([['beta', { restartLsn: 0x4000n, xmin: 700, catalogXmin: 700, active: true }]]),
      lost: new Map(),
      unprotected: new Map(),
      templateLsn: 0x5000n,
      ceiling: ceilingAtRest,
      gate: null,
    },
    ...over,
  };
}

/** The members that Patroni may promote, all alike. */
export function patronis(...names: readonly string[]): Map<string, PatroniCandidate> {
  return new Map(names.map((name) => [name, { connUrl: null, site: null, tags: noTags }]));
}

/** The member key of `name`: `alpha` is a primary, everybody else a replica that streams from `alpha`. */
export function aMember(name: string, over: Partial<Member> = {}): Member {
  const primary = name === 'alpha';
  return {
    connUrl: `postgres://${name}.test:5432/postgres`,
    apiUrl: `http://${name}.test:8008/patroni`,
    state: 'running',
    role: primary ? 'primary' : 'replica',
    version: '4.1.0',
    xlogLocation: primary ? 0x5000n : 0x4f00n,
    receiveLsn: primary ? null : 0x5000n,
    replayLsn: primary ? null : 0x4f00n,
    replicationState: primary ? null : 'streaming',
    timeline: 1,
    site: null,
    tags: noTags,
    pendingRestart: false,
    pendingRestartReason: new Map(),
    scheduledRestart: null,
    pause: false,
    slots: new Map([['orders', { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n }]]),
    extras: {
      agentVersion: '0.1.0',
      serverVersionNum: 150_018,
      systemIdentifier,
      upstream: primary ? null : 'alpha',
      primarySlotName: primary ? null : name,
      receivesSinceMs: null,
      physical: new Map(),
      needsFeedback: !primary,
      hotStandbyFeedback: !primary,
      templates: new Map(),
      wantsSnapshot: false,
      bid: null,
      candidacy: null,
      handoverWaits: null,
      problems: [],
    },
    ...over,
  };
}

/** Everything under the scope's prefix: `alpha` leads, `beta` follows. */
export function someKeys(over: Partial<ClusterKeys> = {}): ClusterKeys {
  return {
    ...noKeys,
    index: 100,
    initialize: aKey(systemIdentifier),
    config: aKey(defaultConfig, { modifyIndex: 21 }),
    configText: '{"ttl":30,"loop_wait":10,"retry_timeout":10}',
    leader: aKey('alpha', { modifyIndex: 30, session: sessionOf('alpha') }),
    members: new Map([
      ['alpha', aKey(aMember('alpha'), { modifyIndex: 40, session: sessionOf('alpha') })],
      ['beta', aKey(aMember('beta'), { modifyIndex: 41, session: sessionOf('beta') })],
    ]),
    status: aKey(aStatus(), { modifyIndex: 60 }),
    ...over,
  };
}

export function aLedger(member: string, over: Partial<Ledger> = {}): Ledger {
  const ready = { made: false, decodable: true, firstRestartLsn: 0x1000n, incarnation: 0x1000n, identity: null };
  return {
    ...{ member, systemIdentifier, slots: new Map([['orders', ready]]), clusterSlots: ['orders'] },
    ...{ feedbackSet: true, settingsSet: [], ...over },
  };
}

/**
 * The whole View of `alpha` (a primary) or of any other member (a standby). Verdicts follow from the rest, as in the
 * real thing, unless they are given.
 */
export function aView(name: string, over: Partial<View> = {}): View {
  const blank = initialView(aSelf(name), nowMs, nowWallMs);
  const view: View = {
    ...blank,
    consul: { contact: { kind: 'good', atMs: nowMs - 100 }, keys: someKeys() },
    session: { kind: 'held', id: sessionOf(name), ttlSeconds: 15, clampedFrom: null, renewedAtMs: nowMs - 1_000 },
    config: defaultConfig,
    local: {
      contact: { kind: 'good', atMs: nowMs - 50 },
      trouble: null,
      look: name === 'alpha' ? aPrimaryLook() : aStandbyLook(),
      lookedAtMs: nowMs - 60,
      copyInterrupted: false,
      health: noHealth,
      disk: null,
      history: name === 'alpha' ? { timeline: 1, switches: [] } : null,
    },
    ledger: aLedger(name),
    savedLedger: aLedger(name),
    memory: {
      ...blank.memory,
      slots: new Map([
        [
          'orders',
          {
            protectedFrom: 700,
            protectedSinceLsn: 0x3000n,
            aheadSinceMs: null,
            consumedTo: null,
            reader: null,
            lastAdvance: { endedAtMs: nowMs - 1_000, tookMs: 1, target: 0x3000n, reached: 0x3000n },
          },
        ],
      ]),
    },
    ...over,
  };
  return over.verdicts === undefined ? { ...view, verdicts: verdictsOf(view) } : view;
}

/** A turn of the named member: its View and what is really planned from it, except for what is given. */
export function aTurn(name: string, over: { readonly view?: Partial<View>; readonly plan?: Partial<Plan> } = {}): Turn {
  const view = aView(name, over.view);
  return { view, plan: { ...plan(view), ...over.plan } };
}

/** A reason as another member tells it: for tests that are not about which one it is. */
export function because(text: string): Reason {
  return { code: 'told', as: null, text };
}
