import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../base/errors.ts';
import { isTemporary } from '../../consul/failure.ts';
import { ConsulError, type KvEntry, type TxnOperation } from '../../consul/port.ts';
import type { ScopeKeys } from '../../consul/keys.ts';
import type { ClusterReading } from '../cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** The keys that are valid for one cluster's WAL only: timelines, terms, positions, and who has every commit. */
function ofOneCluster({
  status,
  optimeLeader,
  history,
  terms,
  sync,
  failsafe,
  failover,
}: ScopeKeys): readonly string[] {
  return [status, optimeLeader, history, terms, sync, failsafe, failover];
}

type Place = Pick<ClusterReading, 'consul' | 'names'>;

async function read({ consul, names }: Place, signal: AbortSignal): Promise<readonly KvEntry[]> {
  return (await consul.readPrefix(names.prefix, { index: 0, waitMs: 0, signal })).entries;
}

/** The system identifier of the cluster that has the scope. */
export async function countingCluster(place: Place): Promise<string | null> {
  const entries = await read(place, new AbortController().signal);
  return entries.find(({ key }) => key === place.names.initialize)?.value ?? null;
}

/** The keys that must be restored if the scope returns to the present cluster. */
export async function keysOfCluster(place: Place, signal: AbortSignal): Promise<Readonly<Record<string, string>>> {
  const names = ofOneCluster(place.names);
  const entries = await read(place, signal);
  return Object.fromEntries(
    entries.flatMap(({ key, value }) => (names.includes(key) && value !== null ? [[key, value]] : [])),
  );
}

/** The scope passes from one cluster to another. `keys`: those of the latter. */
export interface Change {
  /** System identifiers. */
  readonly from: string;
  readonly to: string;
  readonly keys: Readonly<Record<string, string>>;
  /** The session that holds the leader key all the time. */
  readonly session: string;
}

/**
 * Gives the scope to another cluster in one transaction, so that no member with the former cluster's data can lead.
 * Repeated until Consul answers. Throws when the leader key is no longer held, or when the token may not write there.
 */
export async function transferScope(
  place: Place,
  change: Change,
  terminal: Pick<Terminal, 'err' | 'stop'>,
): Promise<void> {
  let refused = '';
  for (let lastTrouble = ''; ;) {
    try {
      const operations = transferOperations(place.names, await read(place, terminal.stop), change);
      if (operations === null) return;
      const result = await place.consul.transact(operations, terminal.stop);
      if (result.kind === 'done') return;
      const same = JSON.stringify(operations);
      if (same === refused) throw new Error(`Consul refused the write: ${result.why}`);
      refused = same;
    } catch (error) {
      if (!isTemporary(error) || terminal.stop.aborted) throw error;
      const trouble = describeError(error);
      if (trouble !== lastTrouble) terminal.err(`Consul has not answered yet; retrying: ${trouble}`);
      lastTrouble = trouble;
    }
    await delay(500, undefined, { signal: terminal.stop });
  }
}

/**
 * After `changeOver` without an answer: makes sure which cluster has the scope. A request that is still on its way has
 * no effect afterwards. Repeated until Consul answers, because a guess could start the wrong server.
 */
export async function settle(place: Place, change: Pick<Change, 'from' | 'to'>): Promise<string> {
  for (;;) {
    const answer = await settleOnce(place, change).catch((error: unknown) => {
      if (error instanceof ConsulError) return null;
      throw error;
    });
    if (answer !== null) return answer;
    await delay(500);
  }
}

/** Null = somebody else has written it meanwhile. */
async function settleOnce(place: Place, { from, to }: Pick<Change, 'from' | 'to'>): Promise<string | null> {
  const signal = new AbortController().signal;
  const entry = (await read(place, signal)).find(({ key }) => key === place.names.initialize);
  if (entry?.value === to) return to;
  if (entry?.value !== from) throw new Error(`the scope now belongs to cluster ${entry?.value ?? 'none'}`);
  const { key, modifyIndex: index } = entry;
  const renewal: readonly TxnOperation[] = [
    { verb: 'check-index', key, index },
    { verb: 'delete', key },
    { verb: 'set', key, value: from },
  ];
  return (await place.consul.transact(renewal, signal)).kind === 'done' ? from : null;
}

/** Null = it is done already. Throws when it may not be done. */
export function transferOperations(
  names: ScopeKeys,
  entries: readonly KvEntry[],
  { from, to, keys, session }: Change,
): readonly TxnOperation[] | null {
  const entryOf = (key: string): KvEntry | undefined => entries.find((entry) => entry.key === key);
  const initialize = entryOf(names.initialize);
  if (initialize?.value === to) return null;
  if (initialize?.value !== from)
    throw new Error(`the scope now belongs to cluster ${initialize?.value ?? 'none'}, not to ${from}`);
  const former = ofOneCluster(names).filter((key) => entryOf(key) !== undefined);
  return [
    { verb: 'check-session', key: names.leader, session },
    { verb: 'check-index', key: names.initialize, index: initialize.modifyIndex },
    // The keys are deleted and written again, so that running agents forget what they know about the former cluster.
    { verb: 'delete', key: names.initialize },
    { verb: 'set', key: names.initialize, value: to },
    ...former.map((key): TxnOperation => ({ verb: 'delete', key })),
    ...Object.entries(keys).map(([key, value]): TxnOperation => ({ verb: 'set', key, value })),
  ];
}
