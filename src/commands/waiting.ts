import { decodeDynamicConfig } from '../config/dynamic.ts';
import { decodeKeys } from '../consul/codec.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import type { ClusterReading } from './cluster.ts';
import { Interrupted } from '../base/errors.ts';
import type { Terminal } from './terminal/terminal.ts';

/** Consul answers a read that waits after this time, also when nothing is new. */
const waitMs = 1_000;

/**
 * Reads the cluster's keys again whenever they change, until `look` has seen enough or the time is up. Resolves to what
 * `look` saw last.
 */
export async function waitForKeys<T>(
  { consul, names }: Pick<ClusterReading, 'consul' | 'names'>,
  timeoutMs: number,
  signal: AbortSignal,
  look: (keys: ClusterKeys) => { readonly isEnough: boolean; readonly seen: T },
): Promise<T> {
  const untilMs = performance.now() + timeoutMs;
  for (let index = 0; ;) {
    const read = await consul.readPrefix(names.prefix, { index, waitMs, signal });
    const { isEnough, seen } = look(decodeKeys(names, read, decodeDynamicConfig).keys);
    if (isEnough || performance.now() >= untilMs) return seen;
    index = read.index;
  }
}

/** Awaits `work`. On Ctrl-C throws Interrupted, which says what `goesOn` without the command. */
export async function unlessInterrupted<T>(work: Promise<T>, { stop }: Terminal, goesOn: string): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (stop.aborted) throw new Interrupted(goesOn);
    throw error;
  }
}
