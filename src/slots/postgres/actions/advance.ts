import type { Clock } from '../../../base/clock.ts';
import { catchUpMs } from '../../../domain/advance-cost.ts';
import { type Lsn, maxLsn, minLsn } from '../../../domain/lsn.ts';
import type { CatchUp, SlotPosition } from '../../../domain/slot.ts';
import { majorOf, oldestMajor } from '../../../domain/version.ts';
import type { Connection } from '../../../postgres/connection/client.ts';
import { hasState } from '../../../postgres/connection/expected-error.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { ServerError } from '../../../postgres/port.ts';
import type { LookRow } from '../../../postgres/sql/look.ts';
import { type Advanced, advanceSlots } from '../sql/advance-slot.ts';
import { cancelAdvances } from '../sql/cancel-advances.ts';
import { endWithClient } from '../sql/create-logical-slot.ts';
import { slotSpan } from '../sql/slot-span.ts';
import { inBatches } from './batches.ts';

export interface Advance {
  readonly name: string;
  readonly type: 'logical' | 'physical';
  /** A logical slot's own database (see `slotActions`). */
  readonly database: string;
  readonly target: Lsn;
  readonly catchUp?: CatchUp | undefined;
}

export interface Advancer {
  /**
   * Resolves to the slot's new position. Calls that are made together share one statement per database. After a timeout,
   * each call for that slot moves it by one step, and may end before the target.
   */
  readonly advance: (slot: Advance, signal: AbortSignal) => Promise<SlotPosition>;
  readonly saw: (row: Pick<LookRow, 'versionNum' | 'inRecovery' | 'slots'>) => void;
}

export interface AdvancerOptions {
  readonly pool: Pool;
  readonly clock: Clock;
  /** The statement timeout of the pool's connections. */
  readonly timeoutMs: number;
  readonly connect: (database: string, statementTimeoutMs: number, signal: AbortSignal) => Promise<Connection>;
  /** Runs a short statement in any database. */
  readonly ask: (statement: Statement<null>, signal: AbortSignal) => Promise<null>;
  /** Aborted when the adapter is closed. */
  readonly closed: AbortSignal;
}

const leastStepBytes = 128n * 1024n * 1024n;
/** No step can be shorter than the longest transaction in it (FACTS 2), so each timeout multiplies the time allowed. */
const timeoutFactor = 6;
const longestStepMs = 24 * 3_600_000;

export function createAdvancer({ pool, clock, timeoutMs, connect, ask, closed }: AdvancerOptions): Advancer {
  let major = oldestMajor;
  /** Slots whose last advance failed. They get statements of their own, so that they cannot fail others (S5). */
  const failing = new Set<string>();
  /** The slots that advance in steps, with the time allowed for a step. */
  const stepping = new Map<string, number>();
  const runningSteps = new Set<Connection>();

  let wasInRecovery = false;
  /** Whether the server has just been promoted, so that the catch-up may still move slots. */
  let isCatchingUp = false;

  const enqueue = inBatches<Advance, Exclude<Advanced, 'postponed'>>({
    pool,
    groupOf: ({ name, type, catchUp }) => (failing.has(name) ? `only ${name}` : (catchUp ?? type)),
    statement: ({ type, catchUp }, slots) => {
      // A statement can wait for a connection, or be repeated for each of its slots after it was canceled.
      const isLate = catchUp === 'promoted' && !isCatchingUp;
      return advanceSlots(type, slots, major, isLate ? 'standby' : catchUp);
    },
  });

  /** After a promotion the consumer needs its slot. The server continues an advance whose client has left. */
  const limitCatchUp = async (): Promise<void> => {
    isCatchingUp = true;
    await pause(clock, catchUpMs, closed);
    isCatchingUp = false;
    if (!closed.aborted) await ask(cancelAdvances(), closed);
  };

  const step = async (
    { name, type, database, target }: Advance,
    allowedMs: number,
    signal: AbortSignal,
  ): Promise<Advanced | undefined> => {
    const connection = await pool.admit('lasting', () => connect(database, allowedMs, signal), signal);
    runningSteps.add(connection);
    try {
      // Servers below 14 lack this setting, and finish a step that nobody waits for.
      await connection.run(endWithClient(), signal).catch(() => null);
      const span = await connection.run(slotSpan(name), signal);
      // A step gains at least as much as it reads again. Equal steps through one transaction would take quadratic time.
      const end =
        span === null ? target : minLsn(target, span.confirmed + maxLsn(leastStepBytes, span.confirmed - span.restart));
      const startedAtMs = clock.monotonicMs();
      const results = await connection.run(advanceSlots(type, [{ name, target: end }], major), signal);
      if (end === target && clock.monotonicMs() - startedAtMs < timeoutMs / 2) stepping.delete(name);
      return results.get(name);
    } finally {
      runningSteps.delete(connection);
      await connection.close();
    }
  };

  return {
    advance: async (slot, signal) => {
      const allowedMs = slot.catchUp === 'promoted' ? undefined : stepping.get(slot.name);
      try {
        const advanced = await (allowedMs === undefined ? enqueue(slot, signal) : step(slot, allowedMs, signal));
        failing.delete(slot.name);
        return positionOf(slot, advanced);
      } catch (error) {
        failing.add(slot.name);
        if (slot.type === 'logical' && hasState(error, sqlstate.queryCanceled))
          stepping.set(slot.name, Math.min(longestStepMs, (allowedMs ?? timeoutMs) * timeoutFactor));
        throw error;
      }
    },
    saw: ({ versionNum, inRecovery, slots }) => {
      major = majorOf(versionNum);
      // After a promotion the consumer needs its slot, which a running step holds.
      if (!inRecovery) for (const connection of runningSteps) void connection.close();
      // If the advances cannot be canceled, their timeout ends them.
      if (wasInRecovery && !inRecovery) void limitCatchUp().catch(() => null);
      wasInRecovery = inRecovery;
      if (failing.size + stepping.size === 0) return;
      const names = new Set(slots.map(({ name }) => name));
      for (const known of [failing, stepping])
        for (const name of known.keys()) if (!names.has(name)) known.delete(name);
    },
  };
}

function positionOf({ type, name }: Advance, advanced: Advanced | undefined): SlotPosition {
  const refusal = (why: string, state: string): ServerError =>
    new ServerError(`advance ${type} slot ${name}: ${why}`, 'refused', state);
  if (advanced === undefined) throw refusal('there is no such slot', sqlstate.undefinedObject);
  // A statement for a single slot postpones nothing.
  if (advanced === 'postponed' || advanced.position === null)
    throw refusal('it reserves no WAL, so it has no position', sqlstate.objectNotInPrerequisiteState);
  return { ...advanced, position: advanced.position };
}
