import { combineLatest, filter, map, mergeMap, type Observable, scan, startWith } from 'rxjs';
import type { Clock } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { encodeConfigStatus } from '../../consul/codec/config-status.ts';
import { encodeLeaderHistory, encodeRoster } from '../../consul/codec/records.ts';
import { encodeRemovals } from '../../consul/codec/slot-drops.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { answerWithin } from '../../consul/waiting.ts';
import type { ChangeCause } from '../../domain/records.ts';
import { isLostKey } from '../../manage/view/lost-slot-keys.ts';
import { holdsLeader } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { configStatusDue, isRemovalRevoked } from '../view/records/config-status.ts';
import { noWitness, type Witness, witnessAfter } from '../view/records/sightings.ts';
import { leaderHistoryDue, rosterDue } from '../view/records/wanted.ts';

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
/** Lost slot keys are written again in waves of this size. */
const mostRestored = 32;

/**
 * Keeps the keys `roster`, `leader_history` and `config_status`, and restores lost slot keys. These change rarely, and need no
 * leader. This runs beside the agent's loop, so it delays no decision. `leaving$` says that the agent was told to end.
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
  const configWrites = configWritesDue(keys);
  const due = (witness: Witness, leaving: ChangeCause | null): readonly Write[] => {
    const writes = [...writesDue(witness, leaving, keys), ...(leaving === null ? configWrites(witness.view) : [])];
    // A key that is deleted soon after it was created must not wait for the retry.
    for (const key of tried.keys()) if (!writes.some((write) => write.key === key)) tried.delete(key);
    return writes;
  };
  const witness$ = turns$.pipe(
    map(({ view }) => view),
    scan(witnessAfter, noWitness),
  );
  return combineLatest([witness$, leaving$.pipe(startWith(null))]).pipe(
    mergeMap(([witness, leaving]) => due(witness, leaving)),
    filter(isFresh),
    mergeMap(write),
    filter((failed) => failed !== null),
  );
}

/** The writes that concern the configuration. Most turns bring no new keys, and get the last result. */
function configWritesDue(names: ScopeKeys): (view: View | null) => readonly Write[] {
  let last: { readonly inputs: readonly unknown[]; readonly writes: readonly Write[] } | null = null;
  return (view) => {
    const keys = view?.consul.keys ?? null;
    if (view === null || keys === null || view.consul.contact.kind !== 'good') return [];
    const inputs = [keys, view.config, view.memory.lead.data.savedConfig, holdsLeader(view)];
    if (last?.inputs.every((input, at) => input === inputs[at]) === true) return last.writes;
    const writes = [...keys.slotKeys]
      .filter(([, key]) => isLostKey(key))
      .slice(0, mostRestored)
      .map(([path, { text }]): Write => ({ key: names.prefix + path, value: text, index: 0 }));
    const status = configStatusDue(view);
    if (status !== null) {
      const index = keys.configStatus?.modifyIndex ?? 0;
      writes.push({ key: names.configStatus, value: encodeConfigStatus(status), index });
    }
    if (isRemovalRevoked(keys)) {
      const index = keys.removals?.modifyIndex ?? 0;
      writes.push({ key: names.removals, value: encodeRemovals(new Map(), keys.index), index });
    }
    last = { inputs, writes };
    return writes;
  };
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
