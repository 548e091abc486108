import type { Lsn } from '../../domain/lsn.ts';
import type { SlotPosition } from '../../domain/slot.ts';
import type { Pool } from '../connection/pool.ts';
import { ServerError } from '../port.ts';
import { advanceSlot } from '../sql/advance-slot.ts';
import { sqlstate } from '../connection/sqlstate.ts';

/** Advances a slot with the statement `advanceSlot`, on a connection to `database`; resolves to its new position. */
export async function advance(
  pool: Pool,
  database: string,
  slot: { readonly name: string; readonly type: 'logical' | 'physical'; readonly target: Lsn },
  signal: AbortSignal,
): Promise<SlotPosition> {
  const advanced = await pool.run(database, advanceSlot(slot), signal);
  const what = `advance ${slot.type} slot ${slot.name}`;
  if (advanced === null) throw new ServerError(`${what}: there is no such slot`, 'refused', sqlstate.undefinedObject);
  const { position } = advanced;
  if (position === null) {
    const state = sqlstate.objectNotInPrerequisiteState;
    throw new ServerError(`${what}: it reserves no WAL, so it has no position`, 'refused', state);
  }
  return { ...advanced, position };
}
