import { slotTableOf } from '../../cluster/slot-table.ts';
import { adviceOn, codeOf } from '../../domain/reason.ts';
import { leaderName, type ClusterKeys } from '../../domain/cluster.ts';
import type { LastDrill } from '../../domain/last-drill.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { Method, VerdictKind } from '../../domain/slot.ts';
import type { Colour } from '../terminal/table.ts';

/** One slot on one member. */
export interface SlotRow {
  readonly slot: string;
  readonly type: 'logical' | 'physical' | null;
  readonly member: string;
  readonly role: 'leader' | 'replica';
  /** `primary`: the slot that the others follow. `unknown`: the member's agent does not report it. */
  readonly verdict: VerdictKind | 'primary' | 'unknown';
  readonly position: Lsn | null;
  /** Bytes behind the primary's slot; null on the primary, or if one of the positions is not known. */
  readonly lag_bytes: number | null;
  /** How the slot gets onto this standby; null = on the primary, or not known. */
  readonly method: Method | null;
  /** Why, for machines; null = it is ready, or the member gave none. */
  readonly code: string | null;
  readonly reason: string;
  /** Absent = this copy has not been drilled. */
  readonly drill?: LastDrill;
}

/** The slot table, by slot and member. */
export function slotRows(keys: ClusterKeys): readonly SlotRow[] {
  const leader = leaderName(keys);
  const isUnreadable = keys.status !== null && keys.status.value === null;
  return slotTableOf(keys).flatMap(({ slot, type, cells }) =>
    cells.map(({ member, found, away, lagBytes }): SlotRow => {
      const role = member === leader ? 'leader' : 'replica';
      const { verdict, position = null, method = null, drill } = found ?? {};
      const why = verdict?.kind === 'ready' ? undefined : verdict?.reason;
      const silence =
        role === 'leader' && isUnreadable ? 'the key status cannot be read' : 'the member does not report it';
      return {
        slot,
        type,
        member,
        role,
        verdict: role === 'leader' && verdict?.kind === 'ready' ? 'primary' : (verdict?.kind ?? 'unknown'),
        position,
        lag_bytes: role === 'leader' ? null : lagBytes,
        method,
        code: why === undefined ? null : codeOf(why),
        reason: found === null ? (away ?? silence) : why === undefined ? '' : adviceOn(why),
        ...(drill === undefined ? {} : { drill }),
      };
    }),
  );
}

/** How good or bad each verdict is to a person who looks at it. */
export const verdictColours: Readonly<Record<SlotRow['verdict'], Colour>> = {
  primary: 'green',
  ready: 'green',
  not_ready: 'yellow',
  ahead: 'yellow',
  orphan: 'yellow',
  unprotected: 'red',
  unknown: 'yellow',
  lost: 'red',
};
