import { redact } from '../base/redact.ts';
import { type ClusterKeys, leaderName, type Member } from '../domain/cluster.ts';
import type { DynamicConfig, Tags } from '../domain/config.ts';
import type { Candidacy } from '../domain/lead.ts';
import { codeOf, type Reason, type ReasonCode, sentenceOf } from '../domain/reason.ts';
import { isBesidePatroni, lacksPatroniVotes } from './patroni-election.ts';
import { lacksExpectedVotes } from './quorum.ts';
import { unreadySlotsOf } from './slot-risk.ts';
import { isSyncStandby, synchronyIn } from './sync.ts';
import { tableSyncsAtRisk } from './table-syncs.ts';

/** The occasion on which a member would become the leader. */
export type Occasion =
  /** The leader is gone, or gives up. */
  | { readonly kind: 'election' }
  | {
      /** In a manual `failover` the operator accepts the loss of data. */
      readonly kind: 'switchover' | 'failover';
      /** Null = unknown. */
      readonly config: DynamicConfig | null;
      /** `--unready-slots`. */
      readonly acceptsUnreadySlots?: boolean;
      /** The request is in Consul and due, so members take it into account in what they report. */
      readonly isDue?: boolean;
    };

type Handover = Exclude<Occasion, { kind: 'election' }>;

/**
 * Why this member cannot become the leader, by the keys; null = it can. What only the member knows, such as its watchdog or
 * the state of its WAL, comes from the report in its key.
 */
export function whyNot(keys: ClusterKeys, name: string, occasion: Occasion): Reason | null {
  const key = keys.members.get(name);
  if (key?.session == null) return { code: 'candidate_absent', member: name };
  if (key.value === null) return { code: 'candidate_unreadable', member: name };
  if (occasion.kind !== 'election') return notHandedTo(keys, name, key.value, occasion);
  const lacksVotes = isBesidePatroni(keys) ? lacksPatroniVotes : lacksExpectedVotes;
  return notElected(name, key.value) ?? lacksVotes(keys, name);
}

/** The members other than the leader that can take over; sorted. */
export function candidatesFor(keys: ClusterKeys, occasion: Occasion): readonly string[] {
  const leader = leaderName(keys);
  return [...keys.members.keys()].filter((name) => name !== leader && whyNot(keys, name, occasion) === null).sort();
}

export function isTaggedOut({ nofailover, failoverPriority }: Tags): boolean {
  return nofailover || failoverPriority <= 0;
}

/** A member's own finding, as it publishes it in its bid or candidacy. The code is that of the underlying cause. */
export function reportOf(unfit: Reason | null): Pick<Candidacy, 'unfit' | 'unfitCode'> {
  if (unfit === null) return { unfit: null };
  const unfitCode = unfit.code === 'lacks_data' ? unfit.cause.code : codeOf(unfit);
  return { unfit: redact(sentenceOf(unfit)), ...(unfitCode === null ? {} : { unfitCode }) };
}

function reportedBy({ extras }: Member): Extract<Reason, { code: 'told' }> | null {
  const report = extras?.bid ?? extras?.candidacy;
  return report?.unfit == null ? null : { code: 'told', as: report.unfitCode ?? null, text: report.unfit };
}

function notElected(name: string, member: Member): Reason | null {
  const reported = reportedBy(member);
  if (reported !== null) return reported;
  if (member.state !== 'running') return { code: 'candidate_down', member: name, state: member.state };
  if (isTaggedOut(member.tags)) return { code: 'tagged_nofailover' };
  return member.role === 'replica' ? null : { code: 'not_known_standby' };
}

/** Obstacles that neither a request nor a short wait removes. */
const lasting: ReadonlySet<string | null> = new Set<ReasonCode>([
  'watchdog_required',
  'lifeline_required',
  'promotion_failed',
  'no_room',
  'server_too_old',
  'foreign_to_scope',
  'foreign_to_leader',
]);

/** Whether the member could not be elected even as the synchronous standby. */
export function isNeverElected(member: Member): boolean {
  return isTaggedOut(member.tags) || member.extras?.observes === true || lasting.has(reportedBy(member)?.as ?? null);
}

function notHandedTo(keys: ClusterKeys, name: string, member: Member, handover: Handover): Reason | null {
  const { kind, config, isDue = false } = handover;
  const hasLeader = leaderName(keys) !== null;
  if (isTaggedOut(member.tags)) return { code: 'candidate_nofailover', member: name };
  if (member.extras?.observes === true) return { code: 'candidate_observes', member: name };
  // Without a leader, a server may be stopped until an operator decides. The failover starts it.
  const failoverStartsServer = kind === 'failover' && !hasLeader && config?.pause !== true;
  const willRun = member.state === 'running' || (member.state === 'stopped' && failoverStartsServer);
  if (!willRun) return { code: 'candidate_down', member: name, state: member.state };
  if (kind === 'switchover' && needsSyncStandby(keys, config) && !isSyncStandby(keys, name))
    return { code: 'candidate_not_synchronous', member: name };
  const reported = reportedBy(member);
  const unfit: Reason | null = reported === null ? null : { code: 'candidate_unfit', member: name, cause: reported };
  if (hasLeader && lasting.has(reported?.as ?? null)) return unfit;
  const unready = unreadySlotsOn(keys, name, member, handover);
  if (unready !== null) return unready;
  // A lag is no obstacle here: the leader measures it, and sends the rest during its shutdown.
  return isDue && reported?.as !== 'lags' ? unfit : null;
}

/** Whether a switchover is limited to synchronous standbys. */
export function needsSyncStandby(keys: ClusterKeys, config: DynamicConfig | null): boolean {
  return config?.lead.synchronousMode ?? synchronyIn(keys).kind !== 'off';
}

function unreadySlotsOn(
  keys: ClusterKeys,
  name: string,
  member: Member,
  { kind, config, acceptsUnreadySlots }: Handover,
): Reason | null {
  const guard = config?.lead.promotionGuard;
  // Without a leader, members report no verdicts.
  const unready = unreadySlotsOf(leaderName(keys) === null ? { ...keys, status: null } : keys, member);
  const slots = [...unready.filter((slot) => !onlyAwaitsPrimary(member, slot)), ...tableSyncsAtRisk(keys, member)];
  if (slots.length === 0 || guard === 'off') return null;
  if (acceptsUnreadySlots !== true) return { code: 'candidate_slots_unready', member: name, slots };
  const cause: Reason = { code: 'slots_required', unready: slots.length };
  return guard === 'require' && kind === 'switchover' ? { code: 'candidate_unfit', member: name, cause } : null;
}

/** A leader that hands over follows the new one, so a consumer that waits for its slot continues. */
function onlyAwaitsPrimary({ slots }: Member, slot: string): boolean {
  const verdict = slots.get(slot)?.verdict;
  return verdict?.kind === 'not_ready' && codeOf(verdict.reason) === 'gate_awaits_primary';
}
