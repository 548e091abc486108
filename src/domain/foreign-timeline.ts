import { formatLsn, type Lsn } from './lsn.ts';

/** The archive's newest timeline, which is not the cluster's. Restores and starting standbys follow it. */
export interface ForeignTimeline {
  /** Its history file. */
  readonly name: string;
  /** Where it left the server's timeline; null = it does not descend from that one. */
  readonly forkedAt: Lsn | null;
}

const consequence =
  'a restore follows it and omits later transactions without an error, and a stopped standby cannot start';

export function describeForeignTimeline({ name, forkedAt }: ForeignTimeline): string {
  const origin = forkedAt === null ? 'does not descend from this one' : `forked off this one at ${formatLsn(forkedAt)}`;
  return `the archive contains ${name}, a timeline that ${origin}; ${consequence}`;
}

/** Whether a failure's message is that description. */
export function isAboutForeignTimeline(message: string): boolean {
  return message.includes(consequence);
}

/** A promotion takes the first number that the archive lacks. A standby keeps each history file that it has fetched. */
export const foreignTimelineFix =
  'stop any other server that archives there, then switch over to a running standby, which takes a higher timeline. ' +
  "If none runs, move that timeline's history file and WAL out of the archive and out of every standby's pg_wal";
