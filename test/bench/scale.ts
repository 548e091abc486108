import { loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../src/base/errors.ts';
import { mostInFirstFormat } from '../../src/cluster/status-format.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { round, seriesOf } from '../support/figures/statistics.ts';
import { slotNames } from '../support/many-slots.ts';
import { createDatabases, type Move, moveSlots, watchCopies } from './moving-slots.ts';
import { failOverWithSlots } from './scale-failover.ts';
import { createSlots, type Keeper, type Pair, type PairOptions, startPair, untilSynchronous } from './scale-pair.ts';
import { measureUsage, type PairUsage } from './scale-usage.ts';
import { stallProbe } from './stall-probe.ts';
import { measureNewSlot, untilCopied } from './usable-copies.ts';

export interface ScaleBench extends Partial<Pick<PairOptions, 'synchronous' | 'dcs'>> {
  readonly major: number;
  readonly slots: number;
  readonly keeper: Keeper;
  /** The length of the measurement. The search for stalls after it takes half as long. */
  readonly seconds: number;
  /** The least length of the warm-up; half of `seconds` by default. */
  readonly warmUpSeconds?: number;
  /** The usage is measured again, so long after the slots began to move. */
  readonly lateMinutes?: number;
  /** Only slotkeeper's stalls can be measured. */
  readonly probesStalls?: boolean;
  /** Up to so many slots are added afterwards, one at a time. None is added once that has taken half of `seconds`. */
  readonly newSlots?: number;
  readonly endsWithFailover?: boolean;
  /** The limit for a move or a new slot to reach the standby. */
  readonly timeoutMs?: number;
  /** The limit of the setup, and of the warm-up. */
  readonly setupTimeoutMs?: number;
}

export interface ScaleCost {
  /** From the declaration until the standby has every slot. */
  readonly setupSeconds: number;
  /** False if the warm-up timed out, so that the figures include catching up with the setup. */
  readonly isWarm: boolean;
  readonly failoverSeconds: number | null;
  readonly lagMedianMs: number;
  /** Of every move in the measurement; null = it had not arrived after the timeout. */
  readonly lagsMs: readonly (number | null)[];
  /** Null = it had no copy after the timeout. */
  readonly newSlotsMs: readonly (number | null)[];
  readonly usage: PairUsage;
  readonly lateUsage: PairUsage | null;
  /** Of the standby's agent. */
  readonly stallMs: number | null;
  readonly load: number;
}

export type ScaleResult = ScaleCost | { readonly failure: string; readonly isSetupTimeout?: true };

const mostDatabases = 20;
export const defaultTimeoutMs = 240_000;

/** A primary and one standby, with slots that all move every two seconds. */
export async function measureScale(sandbox: Sandbox, bench: ScaleBench): Promise<ScaleResult> {
  const { major, slots, seconds, synchronous = false, dcs = {} } = bench;
  const { timeoutMs = defaultTimeoutMs, setupTimeoutMs = 2 * defaultTimeoutMs } = bench;
  const probe =
    bench.keeper.kind === 'slotkeeper' && bench.probesStalls === true
      ? await stallProbe(await sandbox.makeFolder('probe', 'self'), bench.keeper.program, seconds * 500)
      : null;
  const databases = Array.from({ length: Math.min(slots, mostDatabases) }, (_, index) => `db${index}`);
  const pair = await startPair(sandbox, {
    ...{ major, synchronous, maxReplicationSlots: slots + 20 },
    dcs: bench.keeper.kind === 'slotkeeper' && slots > mostInFirstFormat ? { ...dcs, compact_status: true } : dcs,
    keeper: probe === null ? bench.keeper : { kind: 'slotkeeper', program: probe.program },
    prepare: (primary) => createDatabases(primary, databases),
  });
  const { managed } = pair;
  const session = async (): Promise<unknown> => (await managed?.cluster.read())?.leader?.session;
  const firstSession = await session();

  const [stopMoving, stopWatching] = [new AbortController(), new AbortController()];
  const moves: Move[] = [];
  const ownBackends: number[] = [];
  const addOwn = (pid: number): unknown => ownBackends.push(pid);
  const failures: unknown[] = [];
  const background: Promise<unknown>[] = [];
  const inBackground = (work: Promise<void>): unknown =>
    background.push(work.catch((error: unknown) => failures.push(error)));
  const within = async (limitMs: number, isDone: () => boolean): Promise<boolean> => {
    const deadlineMs = performance.now() + limitMs;
    while (failures.length === 0 && !isDone() && performance.now() < deadlineMs) await delay(25);
    if (failures.length > 0) throw failures[0];
    return isDone();
  };
  const stopBackground = (): Promise<unknown> => {
    stopMoving.abort();
    stopWatching.abort();
    return Promise.all(background);
  };
  try {
    sandbox.progress('creating and copying the slots');
    const names = slotNames(slots);
    const placed = names.map((name, index) => [name, databases[index % databases.length]!] as const);
    await createSlots(pair, placed);
    const declaredAtMs = performance.now();
    await pair.protect(placed);
    // From the start, because some methods need a slot to advance before they can copy it.
    inBackground(moveSlots(pair.primary, databases, moves, stopMoving.signal, addOwn));
    const movingSinceMs = performance.now();
    if (!(await untilCopied(pair, names, declaredAtMs + setupTimeoutMs - performance.now(), 250))) {
      if (failures.length > 0) throw failures[0];
      return { failure: `the standby lacked slots after ${setupTimeoutMs / 1_000} s`, isSetupTimeout: true };
    }
    const setupSeconds = round((performance.now() - declaredAtMs) / 1_000);
    inBackground(watchCopies(pair.standby, moves, addOwn, stopWatching.signal));
    // Each slot reads the WAL of the setup twice before its restart position has passed it.
    const areCopied = (sinceMs: number) => (): boolean =>
      databases.every((name) =>
        moves.some(({ database, atMs, copiedAtMs }) => database === name && atMs > sinceMs && copiedAtMs !== null),
      );
    const warmUp = delay((bench.warmUpSeconds ?? seconds / 2) * 1_000);
    const warmByMs = performance.now() + setupTimeoutMs;
    let isWarm = true;
    for (let pass = 1; pass <= 3 && isWarm; pass += 1) {
      sandbox.progress(`warming up, pass ${pass} of 3`);
      isWarm = await within(warmByMs - performance.now(), areCopied(performance.now()));
    }
    if (synchronous) await untilSynchronous(pair, timeoutMs);
    await warmUp;

    sandbox.progress('measuring lag and cost');
    const fromMs = performance.now();
    const usage = await measureUsage(pair, seconds, ownBackends);
    const measured = moves.filter(({ atMs }) => atMs >= fromMs);
    const load = round(loadavg()[0] ?? NaN);
    const stallMs = managed === null ? undefined : await probe?.measure(managed.members[1].agent);
    await within(timeoutMs, () => measured.every(({ copiedAtMs }) => copiedAtMs !== null));
    const lagsMs = measured.map(({ atMs, copiedAtMs }) => (copiedAtMs === null ? null : Math.round(copiedAtMs - atMs)));
    // Before the new slots, and with the sampling still running, so that only the time differs from the first measurement.
    let lateUsage: PairUsage | null = null;
    if (bench.lateMinutes !== undefined) {
      sandbox.progress(`measuring the cost again from minute ${bench.lateMinutes} on`);
      await within(movingSinceMs + bench.lateMinutes * 60_000 - performance.now(), () => false);
      lateUsage = await measureUsage(pair, seconds, ownBackends);
    }
    stopWatching.abort();
    if (bench.newSlots !== undefined) sandbox.progress('adding slots');
    const cost = {
      setupSeconds,
      isWarm,
      lagMedianMs: Math.round(seriesOf(lagsMs.map((ms) => ms ?? timeoutMs)).median),
      lagsMs,
      newSlotsMs: await measureNewSlots(pair, bench, databases[0]!, timeoutMs),
      usage,
      lateUsage,
      stallMs: stallMs === undefined ? null : Math.round(stallMs),
      load,
    };
    await stopBackground();
    if (failures.length > 0) throw failures[0];
    if ((await session()) !== firstSession) throw new Error('the leader lost its session');
    if (bench.endsWithFailover !== true || managed === null) return { ...cost, failoverSeconds: null };
    const failoverMs = await failOverWithSlots(managed.cluster, managed.members, databases, slots);
    return { ...cost, failoverSeconds: round(failoverMs / 1_000) };
  } catch (error) {
    return { failure: describeError(error) };
  } finally {
    // A commit waits for a synchronous standby that is down, until the sandbox closes.
    void stopBackground();
  }
}

/** The new slots move like the others. */
async function measureNewSlots(
  pair: Pair,
  { slots, newSlots = 0, seconds }: ScaleBench,
  database: string,
  timeoutMs: number,
): Promise<(number | null)[]> {
  const deadlineMs = performance.now() + seconds * 500;
  const tookMs: (number | null)[] = [];
  for (const name of slotNames(slots + newSlots).slice(slots)) {
    tookMs.push(await measureNewSlot(pair, name, database, timeoutMs));
    if (performance.now() > deadlineMs) break;
  }
  return tookMs;
}
