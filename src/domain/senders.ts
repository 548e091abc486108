import { confirmsCommits } from './service.ts';

/** The walsenders of a server, counted. A change of a count is a reason for a full look. */
export interface SenderCounts {
  readonly all: number;
  readonly streaming: number;
  /** Those that commits wait for, by priority or in a quorum. */
  readonly synchronous: number;
  /** Standbys that have not confirmed all WAL. */
  readonly behind: number;
}

interface Sender {
  readonly state: string;
  readonly syncState: string;
  readonly unconfirmedBytes?: bigint;
}

export function senderCounts(clients: readonly Sender[]): SenderCounts {
  const count = (is: (client: Sender) => boolean): number => clients.filter(is).length;
  return {
    all: clients.length,
    streaming: count(({ state }) => state === 'streaming'),
    synchronous: count(({ syncState }) => confirmsCommits(syncState)),
    behind: count(({ unconfirmedBytes = 0n }) => unconfirmedBytes > 0n),
  };
}
