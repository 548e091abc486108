import { combineLatest, filter, map, mergeMap, type Observable, scan, startWith } from 'rxjs';
import type { Clock } from '../base/clock.ts';
import { describeError } from '../base/errors.ts';
import { encodeLeaderHistory, encodeRoster } from '../consul/codec/records.ts';
import type { ScopeKeys } from '../consul/keys.ts';
import type { ConsulPort } from '../consul/port.ts';
import type { ChangeCause } from '../domain/records.ts';
import { leaderHistoryDue, rosterDue } from '../view/records/wanted.ts';
import { noWitness, type Witness, witnessAfter } from '../view/records/witness.ts';
import type { View } from '../view/view.ts';
import { answerWithin } from '../watch/timeout.ts';

/** A write that did not happen. It is tried again while it is due. */
export interface FailedRecord {
  readonly key: string;
  readonly why: string;
}

interface Write {
  readonly key: string;
  readonly value: string;
  /** The version that it replaces; 0 = the key is missing. */
  readonly index: number;
}

/** An agent that is ending waits this long at most for its last write. */
const timeoutMs = 3_000;
/** A write over the same version of a key is repeated only after this time. */
const retryMs = 10_000;

/**
 * Keeps the keys `roster` and `leader_history`, which change only when a member joins or leaves, or the leader changes. This runs
 * beside the agent's loop, so it neither delays nor influences a decision. `leaving$` says that the agent was told to end.
 */
export function keepRecords(
  turns$: Observable<{ readonly view: View }>,
  leaving$: Observable<ChangeCause>,
  keys: ScopeKeys,
  { consul, clock }: { readonly consul: ConsulPort; readonly clock: Clock },
): Observable<FailedRecord> {
  const tried = new Map<string, { readonly index: number; readonly atMs: number }>();
  const isFresh = ({ key, index }: Write): boolean => {
    const last = tried.get(key);
    return last?.index !== index || clock.monotonicMs() - last.atMs >= retryMs;
  };
  const write = async ({ key, value, index }: Write): Promise<FailedRecord | null> => {
    tried.set(key, { index, atMs: clock.monotonicMs() });
    try {
      // A refusal means that another agent wrote first. The next read shows whether anything is left to write.
      await answerWithin(clock, timeoutMs, new AbortController().signal, (signal) =>
        consul.transact([{ verb: 'cas', key, value, index }], signal),
      );
      return null;
    } catch (error) {
      return { key, why: describeError(error) };
    }
  };
  const witness$ = turns$.pipe(
    map(({ view }) => view),
    scan(witnessAfter, noWitness),
  );
  return combineLatest([witness$, leaving$.pipe(startWith(null))]).pipe(
    mergeMap(([witness, leaving]) => writesDue(witness, leaving, keys)),
    filter(isFresh),
    mergeMap(write),
    filter((failed) => failed !== null),
  );
}

function writesDue(witness: Witness, leaving: ChangeCause | null, names: ScopeKeys): readonly Write[] {
  const { keys = null, contact } = witness.view?.consul ?? {};
  if (keys === null || contact?.kind !== 'good') return [];
  const writes: Write[] = [];
  const roster = leaving === null ? rosterDue(witness) : null;
  if (roster !== null)
    writes.push({ key: names.roster, value: encodeRoster(roster), index: keys.roster?.modifyIndex ?? 0 });
  const tenures = leaderHistoryDue(witness, leaving);
  if (tenures !== null) {
    const index = keys.leaderHistory?.modifyIndex ?? 0;
    writes.push({ key: names.leaderHistory, value: encodeLeaderHistory(tenures), index });
  }
  return writes;
}
