import type { LookupAddress } from 'node:dns';
import { hasCode } from '../base/errors.ts';

export type Addresses = readonly LookupAddress[];

/** `getaddrinfo` with these flags. It cannot be cancelled. */
export type SystemLookup = (name: string, hints: number) => Promise<Addresses>;

/**
 * What the last address of a name outlasts. `outage`: a name server that is slow or fails. `removal`: also the answer that the
 * name does not exist. That does not suit a member, because another host may get the address of a dead one.
 */
export type Outlasts = 'outage' | 'removal';

export interface Resolver {
  /** Asks the system each time, so a changed address is followed. Rejects with the system's error. */
  resolve(name: string, hints: number): Promise<Addresses>;
  /** From now on, `resolve` falls back on the last address of this name. */
  keep(name: string, outlasts: Outlasts): void;
  forget(name: string): void;
}

/** How long a name with a known address waits for the present one. A later answer serves the next caller. */
const patienceMs = 100;
const slowMs = 1_000;

interface Lookup {
  readonly answer: Promise<Addresses>;
  /** Resolves after `patienceMs`. */
  readonly late: Promise<null>;
}

/**
 * Rations the system's lookups. libuv runs two at a time for the whole process, and each holds its thread until the name server
 * answers, however soon the caller gives up. So callers share the lookup of a name, and the names that were slow the last time
 * share one of the two threads.
 */
export function createResolver(system: SystemLookup): Resolver {
  const kept = new Map<string, { readonly outlasts: Outlasts; last: Addresses | null }>();
  const pending = new Map<string, Lookup>();
  const slow = new Set<string>();
  let slowLane: Promise<unknown> = Promise.resolve();

  const ask = async (name: string, hints: number): Promise<Addresses> => {
    const startedAtMs = performance.now();
    const timer = setTimeout(() => slow.add(name), slowMs).unref();
    try {
      const addresses = await system(name, hints);
      const entry = kept.get(name);
      if (entry !== undefined) entry.last = addresses;
      return addresses;
    } catch (error) {
      const entry = kept.get(name);
      if (entry?.outlasts === 'outage' && hasCode(error, 'ENOTFOUND')) entry.last = null;
      throw error;
    } finally {
      clearTimeout(timer);
      if (performance.now() - startedAtMs < slowMs / 2) slow.delete(name);
    }
  };

  const lookupOf = (name: string, hints: number): Lookup => {
    const key = `${hints} ${name}`;
    const shared = pending.get(key);
    if (shared !== undefined) return shared;
    const isSlow = slow.has(name);
    const asked = isSlow ? slowLane.then(() => ask(name, hints)) : ask(name, hints);
    if (isSlow) slowLane = asked.catch(() => undefined);
    const lookup = {
      answer: asked.finally(() => pending.delete(key)),
      late: new Promise<null>((resolve) => setTimeout(() => resolve(null), patienceMs).unref()),
    };
    pending.set(key, lookup);
    return lookup;
  };

  return {
    async resolve(name, hints) {
      const { answer, late } = lookupOf(name, hints);
      const present = await Promise.race([answer.catch(() => null), late]);
      return present ?? kept.get(name)?.last ?? answer;
    },
    keep(name, outlasts) {
      if (kept.get(name)?.outlasts !== 'removal') kept.set(name, { outlasts, last: kept.get(name)?.last ?? null });
    },
    forget(name) {
      if (kept.get(name)?.outlasts === 'outage') kept.delete(name);
    },
  };
}
