// The writer and the row counts that all contenders share in the events.

import type { TableEvidence } from '../../support/verdict/evidence.ts';
import type { Pace } from '../../support/network/writer.ts';
import type { Measured } from './results.ts';

export const pace: Pace = { pauseMs: 20, retryMs: 20 };

/** A row that the new primary lacks is lost, not missing. */
export function rowFigures({ acknowledged, kept, consumers }: TableEvidence, repeated: number): Measured['figures'] {
  const ids = acknowledged.map(({ id }) => id);
  return {
    repeated: [repeated],
    missing: [ids.filter((id) => kept.has(id) && consumers.some(({ received }) => !received.has(id))).length],
    lost: [ids.filter((id) => !kept.has(id)).length],
  };
}
