import type { Advice } from '../domain/hints/hint.ts';
import type { Problem } from '../domain/problem.ts';

/** Something that is wrong, as far as the keys in Consul show it. */
export interface Concern {
  /** Null = the cluster as a whole. */
  readonly member: string | null;
  /** Stable, for programs. */
  readonly subject: string;
  readonly state: Problem['severity'];
  readonly found: string;
  readonly fix: Advice | null;
  /** Its entry in the runbook; absent = it has none. */
  readonly code?: string;
  /** The slots or members that `found` names. With `member`, `subject` and `code` they identify the concern. */
  readonly names?: readonly string[];
  /** It makes the health CRITICAL. Any other concern makes it WARNING. */
  readonly isCritical?: true;
  /** The sentence on the next failover says the same, so a report with that sentence need not repeat it. */
  readonly isInOutlook?: true;
  /** `subject` is the code of a problem that the member's agent reports. Only that agent has its text and severity. */
  readonly isReported?: true;
}

/** Reports show a concern's subject where they show a problem's code, so each subject leads to an entry of the runbook. */
export const subjectEntries = {
  agent: 'member_missing',
  consumer: 'consumer_behind',
  'declared slot': 'not_created',
  failover: 'cluster_unhealthy',
  gate: 'cluster_unhealthy',
  key: 'key_unreadable',
  keys: 'no_keys',
  lag: 'cluster_unhealthy',
  leader: 'no_leader',
  loss: 'loss_unacknowledged',
  'lost slot': 'changes_lost',
  'member names': 'cluster_unhealthy',
  missing: 'member_missing',
  name: 'member_name_taken',
  pause: 'paused',
  primaries: 'two_primaries',
  release: 'known_fault',
  server: 'server_silent',
  slots: 'slot_without_standby',
  'slots at risk': 'slot_without_standby',
  status: 'primary_status_unknown',
  stream: 'no_stream',
  streams: 'no_stream',
} as const;

export type Subject = keyof typeof subjectEntries;

export function ofCluster(
  subject: Subject,
  state: Concern['state'],
  found: string,
  fix: Advice | null = null,
): Concern {
  return { member: null, subject, state, found, fix };
}

/** The first few of many names are enough in a sentence. */
export const mostNames = 5;

/** The one slot that the concern is about; null = none, or several. */
export function onlyNameOf({ names = [] }: Concern): string | null {
  return names.length === 1 ? (names[0] ?? null) : null;
}
