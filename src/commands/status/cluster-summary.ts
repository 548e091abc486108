import { concernText, headlineOf } from '../../agent/plan/assessment-words.ts';
import { sayOutlook } from '../../agent/plan/outlook-words.ts';
import { assess, type ClusterHealth, concernsBesideOutlook } from '../../cluster/assessment.ts';
import { configIn, isPausedIn } from '../../cluster/config.ts';
import { type ShownRole, shownRoleIn } from '../../cluster/members.ts';
import { replicationStateIn } from '../../cluster/silent-standbys.ts';
import { verdictsOn } from '../../cluster/slot-table.ts';
import { standbyLagIn } from '../../cluster/standby-lag.ts';
import { pendingRestartToJson } from '../../consul/codec/pending-restart.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import type { SlotVerdict, VerdictKind } from '../../domain/slot.ts';
import { parseUrl } from '../../domain/url.ts';
import { lagToJson, scheduledSwitchover } from '../../report/rest/cluster.ts';
import { type MissingMemberJson, missingToJson } from '../../report/summaries/missing-json.ts';
import { progressSummary, type ProgressSummary } from '../../report/words/operations.ts';

/** One member as `list` shows it, under the field names of Patroni's `GET /cluster`. */
export interface MemberSummary {
  readonly name: string;
  /** The name as `topology` shows it; absent = `name`. */
  readonly label?: string;
  readonly role: ShownRole;
  readonly state: string;
  readonly api_url: string | null;
  readonly host: string | null;
  readonly port: number | null;
  readonly timeline: number | null;
  /** Bytes behind the leader; absent on the leader. */
  readonly lag?: number | 'unknown';
  /** Absent = no slotkeeper agent has published this member. */
  readonly agent_version?: string;
  /** Absent = the member has none. */
  readonly site?: string;
  readonly tags: Readonly<Record<string, unknown>>;
  readonly pending_restart: boolean;
  readonly pending_restart_reason?: Readonly<
    Record<string, { readonly old_value: string; readonly new_value: string }>
  >;
  /** When an operator wants it restarted, in ISO 8601; absent = not asked for. */
  readonly scheduled_restart?: string;
  /** How many slots have which verdict. */
  readonly slots: Readonly<Partial<Record<VerdictKind, number>>>;
  /** The same without the physical slots. */
  readonly logical_slots: MemberSummary['slots'];
}

export interface ClusterSummary {
  readonly scope: string;
  /** The system identifier; null = nobody has bootstrapped the cluster, as far as Consul knows. */
  readonly system_identifier: string | null;
  readonly pause: boolean;
  /** Absent = none is asked for at a later time. */
  readonly scheduled_switchover?: {
    readonly at: string;
    readonly from?: string;
    readonly to?: string;
    readonly site?: string;
  };
  /** The clones, restores, rewinds and upgrades that run; absent = none. */
  readonly progress?: readonly ProgressSummary[];
  readonly members: readonly MemberSummary[];
  readonly missing_members: readonly MissingMemberJson[];
  readonly health: ClusterHealth;
  /** The worst problem, if there is one, and `outlook`. */
  readonly headline: string;
  /** What happens if the primary dies now, in words. */
  readonly outlook: string;
  /** Everything that is wrong, in words. */
  readonly problems: readonly string[];
}

/** `configProblems`: every mistake in the key `config`. */
export function summarize(scope: string, keys: ClusterKeys, configProblems: readonly Problem[]): ClusterSummary {
  const config = configIn(keys);
  const { health, outlook, missing } = assess(keys);
  const concerns = concernsBesideOutlook(assess(keys));
  return {
    scope,
    system_identifier: keys.initialize?.value ?? null,
    pause: isPausedIn(keys),
    ...scheduledSwitchover(keys),
    ...progressSummary(keys),
    members: byName(keys).map(([name, key]) => summarizeMember(keys, name, shownRoleIn(keys, config, name, key))),
    missing_members: missing.map(missingToJson),
    health,
    headline: headlineOf(assess(keys)).join(' '),
    outlook: sayOutlook(outlook),
    problems: [...configProblems.map(({ what }) => what), ...concerns.map(concernText)],
  };
}

function byName(keys: ClusterKeys): readonly (readonly [string, Key<Member>])[] {
  return [...keys.members].sort(([a], [b]) => (a < b ? -1 : 1));
}

function summarizeMember(keys: ClusterKeys, name: string, role: MemberSummary['role']): MemberSummary {
  const member = keys.members.get(name)?.value ?? null;
  const address = member?.connUrl == null ? undefined : parseUrl(member.connUrl);
  const verdicts = verdictsOn(keys, name);
  return {
    name,
    role,
    // As in patronictl, a streaming standby shows that instead of `running`.
    state: (role === 'leader' ? null : replicationStateIn(keys, name)) ?? member?.state ?? 'unknown',
    api_url: member?.apiUrl ?? null,
    host: address?.host ?? null,
    port: address?.port ?? null,
    timeline: member?.timeline ?? null,
    ...(name === leaderName(keys) ? {} : { lag: lagToJson(standbyLagIn(keys, name).furthest) }),
    ...(member?.extras == null ? {} : { agent_version: member.extras.agentVersion }),
    ...(member?.site == null ? {} : { site: member.site }),
    tags: member?.tags.raw ?? {},
    pending_restart: member?.pendingRestart ?? false,
    ...(member == null || member.pendingRestartReason.size === 0
      ? {}
      : { pending_restart_reason: pendingRestartToJson(member.pendingRestartReason) }),
    ...(member?.scheduledRestart?.scheduledAt == null
      ? {}
      : { scheduled_restart: member.scheduledRestart.scheduledAt }),
    slots: countsOf(verdicts),
    logical_slots: countsOf(verdicts.filter(({ type }) => type === 'logical')),
  };
}

function countsOf(verdicts: readonly SlotVerdict[]): MemberSummary['slots'] {
  const counts: Partial<Record<VerdictKind, number>> = {};
  for (const { verdict } of verdicts) counts[verdict.kind] = (counts[verdict.kind] ?? 0) + 1;
  return counts;
}
