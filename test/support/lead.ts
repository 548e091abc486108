import type { ClusterKeys, Key, Member } from '../../src/domain/cluster.ts';
import type { DynamicConfig, LeadConfig } from '../../src/domain/config.ts';
import { defaultConfig } from '../../src/domain/default-config.ts';
import type { ControlData, DiskState } from '../../src/domain/disk.ts';
import type { Bid, FailoverRequest, Term } from '../../src/domain/lead.ts';
import type { ManagedSelf, ServerPlan } from '../../src/domain/managed.ts';
import type { ServerLook } from '../../src/domain/server.ts';
import { ownBid } from '../../src/manage/plan/race.ts';
import { wantedServerPlan } from '../../src/manage/plan/server-plan.ts';
import { planTermRecord } from '../../src/manage/plan/terms.ts';
import { noLeadMemory } from '../../src/manage/view/lead-memory.ts';
import { verdictsOf } from '../../src/slots/view/verdict.ts';
import type { ConfiguredMemory, DataMemory, LeadMemory, Vacancy } from '../../src/turn/lead-state.ts';
import { configOf } from '../../src/turn/select.ts';
import type { LocalView, Self, View } from '../../src/turn/view.ts';
import { aKey, aMember, aSelf, aView, nowMs, nowWallMs, sessionOf, someKeys, systemIdentifier } from './turns.ts';

/**
 * The cluster of `turns.ts` where slotkeeper manages the servers: `alpha` leads in term 30 on timeline 1, `beta` streams
 * from it, `gamma` where a test asks for it.
 */
export const term = 30;

export function aManagedSelf(over: Partial<ManagedSelf> = {}): ManagedSelf {
  return {
    home: 'service/shop',
    listen: '*',
    port: 5432,
    parameters: {},
    hba: null,
    ident: null,
    useSlots: null,
    usePgRewind: null,
    removeDataOnRewindFailure: null,
    removeDataOnDivergedTimelines: null,
    canBootstrap: true,
    bootstrapDcs: '{"ttl":30}',
    bootstrapConfig: null,
    ...over,
  };
}

/** What a server is to be where a test is not about it. */
export const emptyServerPlan: ServerPlan = {
  parameters: {},
  hba: null,
  ident: null,
  upstream: null,
  synchronousStandbyNames: null,
  primarySinceWallMs: null,
};

export function aTerm(over: Partial<Term> = {}): Term {
  return { term, leader: 'alpha', timeline: 1, from: null, ...over };
}

export function managedKeys(over: Partial<ClusterKeys> = {}): ClusterKeys {
  return someKeys({ terms: aKey([aTerm()]), ...over });
}

/** The keys while nobody leads: the former leader, `alpha`, is gone with its session. */
export function vacantKeys(over: Partial<ClusterKeys> = {}): ClusterKeys {
  return managedKeys({ index: 200, leader: null, members: membersKey('beta'), ...over });
}

/** The keys of these members only. */
export function membersKey(...names: readonly string[]): ReadonlyMap<string, Key<Member>> {
  return new Map(names.map((name) => [name, memberKeyOf(name)]));
}

export function memberKeyOf(name: string, over: Partial<Member> = {}): Key<Member> {
  return aKey(aMember(name, over), { modifyIndex: 41, session: sessionOf(name) });
}

/** A receiver still reports its stream from a dead host, but the agent has got no answer from there. */
export const alphaIsSilent = { heard: new Map([['alpha', 'none']] as const) };

/** A member that bids in the race. */
export function bidding(name: string, over: Partial<Bid> = {}, member: Partial<Member> = {}): Key<Member> {
  const usual = aMember(name, member);
  return memberKeyOf(name, { ...member, extras: { ...usual.extras!, ...alphaIsSilent, bid: aBid(over) } });
}

export function aBid(over: Partial<Bid> = {}): Bid {
  const usual = { after: term, position: 0x5000n, isProvisional: false, timeline: 1, unreadySlots: 0, priority: 1 };
  return { ...usual, unfit: null, ...over };
}

export function aRequest(over: Partial<FailoverRequest> = {}): Key<FailoverRequest> {
  const value = { leader: 'alpha', candidate: 'beta', scheduledAt: null, force: false, ...over };
  return aKey<FailoverRequest>(value, { modifyIndex: 150 });
}

export function leadConfig(lead: Partial<LeadConfig>, over: Partial<DynamicConfig> = {}): DynamicConfig {
  return { ...defaultConfig, ...over, lead: { ...defaultConfig.lead, ...lead } };
}

/** Parts of a member's memory: where one has parts of its own, these too can be named alone. */
export interface LeadPieces extends Partial<Omit<LeadMemory, 'vacant' | 'data' | 'configured'>> {
  readonly vacant?: Partial<Vacancy> | null;
  readonly data?: Partial<DataMemory>;
  readonly configured?: Partial<ConfiguredMemory>;
}

export function joined(pieces: LeadPieces, over: LeadPieces = {}): LeadPieces {
  const vacant = over.vacant === undefined ? pieces.vacant : over.vacant && { ...pieces.vacant, ...over.vacant };
  return {
    ...pieces,
    ...over,
    ...(vacant === undefined ? {} : { vacant }),
    data: { ...pieces.data, ...over.data },
    configured: { ...pieces.configured, ...over.configured },
  };
}

export function withLead(view: View, pieces: LeadPieces): View {
  const before = view.memory.lead;
  const { vacant, data, configured, ...others } = joined(before, pieces);
  const open = { sinceMs: nowMs, after: term, pausedUntilMs: null, openSinceMs: null, isKeyDelayed: false };
  const lead: LeadMemory = {
    ...before,
    ...others,
    vacant: vacant == null ? null : { ...open, ...vacant },
    data: { ...before.data, ...data },
    configured: { ...before.configured, ...configured },
  };
  return { ...view, memory: { ...view.memory, lead } };
}

interface Pieces {
  readonly self?: Partial<Self>;
  readonly keys?: ClusterKeys;
  readonly look?: Partial<ServerLook>;
  readonly local?: Partial<LocalView>;
  readonly lead?: LeadPieces;
  readonly config?: DynamicConfig;
  /** How long ago the session was renewed. */
  readonly renewedAgoMs?: number;
  readonly view?: Partial<View>;
}

/** The View of a member that is at rest: configured as it is to be, and known for what it is. */
export function managed(name: string, pieces: Pieces = {}): View {
  const usual = aView(name);
  const isPrimary = name === 'alpha';
  const startedAtWallMs = pieces.look?.startedAtWallMs ?? nowWallMs - 3_600_000;
  const usualLead: LeadPieces = {
    mayWriteSinceMs: isPrimary ? nowMs - 60_000 : null,
    lastLeader: { name: 'alpha', term, isPatroni: false },
    guard: isPrimary ? { term, deadlineMs: nowMs + 8_000, session: sessionOf(name) } : null,
    data: { recordedTerm: isPrimary ? term : null, compared: { found: 'held', term, startedAtWallMs } },
    streamedRun: startedAtWallMs,
    streamless: pieces.look?.receiver === null ? { sinceMs: nowMs - 100 } : null,
    starving: pieces.look?.receiver === null ? { sinceMs: nowMs - 100, at: null, from: null } : null,
  };
  const view: View = {
    ...usual,
    self: aSelf(name, { ha: 'manage', managed: aManagedSelf(), ...pieces.self }),
    consul: { contact: { kind: 'good', atMs: nowMs - 100 }, keys: pieces.keys ?? managedKeys() },
    session: {
      kind: 'held',
      id: sessionOf(name),
      ttlSeconds: 10,
      clampedFrom: null,
      renewedAtMs: nowMs - (pieces.renewedAgoMs ?? 500),
    },
    config: pieces.config ?? defaultConfig,
    local: { ...usual.local, lookedAtMs: nowMs, look: { ...usual.local.look!, ...pieces.look }, ...pieces.local },
    memory: { ...usual.memory, lead: noLeadMemory(nowMs - 60_000) },
    ...pieces.view,
  };
  const unrecorded = withLead(view, usualLead);
  const [record] = planTermRecord(unrecorded);
  const recordedLed = record?.kind === 'act' && record.action.kind === 'record_term' ? record.action.led : undefined;
  const known = isPrimary ? withLead(unrecorded, { data: { recordedLed } }) : unrecorded;
  const whole = withLead(
    known,
    joined({ configured: { plan: wantedServerPlan(known, configOf(known) ?? defaultConfig) } }, pieces.lead),
  );
  return { ...whole, verdicts: verdictsOf(whole) };
}

/** The view once this member has read its own bid. */
export function withBidRead(view: View): View {
  const keys = view.consul.keys!;
  const members = new Map(keys.members).set(view.self.name, bidding(view.self.name, ownBid(view)!));
  return { ...view, consul: { ...view.consul, keys: { ...keys, members } } };
}

/** A server that is known not to run, with this on its disk. */
export function down(disk: DiskState | null): Partial<LocalView> {
  const contact = { kind: 'broken', sinceMs: nowMs - 100, why: 'connection refused' } as const;
  return { contact, trouble: 'not_running', disk };
}

/** A data directory: of a primary that was stopped in order, unless it is said otherwise. */
export function aDisk(
  control: Partial<ControlData> = {},
  over: Partial<Extract<DiskState, { kind: 'cluster' }>> = {},
): Extract<DiskState, { kind: 'cluster' }> {
  return {
    kind: 'cluster',
    control: {
      systemIdentifier,
      state: 'shut down',
      timeline: 1,
      checkpointLsn: 0x5000n,
      minRecoveryEndLsn: null,
      minRecoveryEndTimeline: null,
      isRewindable: true,
      ...control,
    },
    isStandby: false,
    isCopy: false,
    term: null,
    isUnled: false,
    switches: [],
    ...over,
  };
}

/** Calls a planner that takes a known configuration with that of the View. */
export function withConfig<T>(planner: (view: View, config: DynamicConfig) => T, view: View): T {
  return planner(view, configOf(view)!);
}
