import { formatLsn } from '../../src/domain/lsn.ts';
import { slotBackupsSince } from '../../src/slots/postgres/backup/note-pace.ts';
import { asksForRestart, type Goal, unaidedMs } from './at-rest.ts';
import { Checks } from './checks.ts';
import { heal, trouble } from './histories.ts';
import type { Invariant } from './invariants.ts';
import { forgottenSlot, missedAfterRestore, restoreInto, someBackup, unrecordedAfterRestore } from './restored.ts';
import { standbyGoneLate, standbyRebuiltLate } from './server-events.ts';
import { slotMadeLate } from './slot-events.ts';
import { SlotNotes } from './slot-notes.ts';
import type { Violation } from './violation.ts';
import { type Sabotage, type Witness, World } from './world.ts';

export interface SimOptions {
  /** How long things go wrong, in milliseconds of virtual time; null = the seed says. */
  readonly troubleMs: number | null;
  /** How long the cluster has to come to rest afterwards, at most. */
  readonly restMs: number;
  readonly sabotage: Sabotage;
  /** How many of the last lines of the trace are kept. */
  readonly keepLines: number;
}

export interface Report {
  readonly seed: number;
  /** What kind of cluster it was. */
  readonly cluster: string;
  readonly violation: Violation | null;
  /** The invariants whose premise occurred. */
  readonly checked: ReadonlySet<Invariant>;
  readonly events: number;
  readonly virtualMs: number;
  /** Equal for two runs that did the same. */
  readonly digest: string;
  readonly lastLines: readonly string[];
}

/** After the last write: one look, one write of the status, one advance, and the longest wait after a failure. */
const levelMs = 45_000;
/** A slot that is made while nothing moves: PostgreSQL's own synchronisation takes up to half a minute between two passes. */
const lateMs = 90_000;
/** In how many histories each of these comes: they take longer than most troubles. */
const lateShares = { slot: 1 / 3, standby: 1 / 2, copy: 1 / 4 };

/** After every so-many-th history a backup of the cluster is restored. */
const restoredEvery = 8;

/** Many short histories find more in a minute than a few long ones; in the long ones troubles meet that take their time. */
const troubleLengthsMs = [4_000, 4_000, 5_000, 5_000, 6_000, 6_000, 8_000, 8_000, 10_000, 10_000, 15_000, 40_000];

export const defaultOptions: SimOptions = { troubleMs: null, restMs: 120_000, sabotage: {}, keepLines: 60 };

/** One whole history. Never throws for what the history finds: the report says it. */
export async function runSeed(seed: number, options: Partial<SimOptions> = {}): Promise<Report> {
  const { restMs, sabotage, keepLines, ...wanted } = { ...defaultOptions, ...options };
  const notes = seed % restoredEvery === 0 ? new SlotNotes(sabotage.note) : null;
  const history = new History(seed, notes?.takenBy(sabotage) ?? sabotage, keepLines);
  const { world, checks } = history;
  const troubleMs = wanted.troubleMs ?? world.random.fork().pick(troubleLengthsMs);
  for (const member of world.members) {
    world.time.in(world.random.int(0, Math.min(3_000, troubleMs / 4)), () => {
      world.startAgent(member);
    });
  }
  trouble(world, checks, troubleMs);
  notes?.follow(world);
  await history.runUntil(troubleMs);
  if (checks.violation === null) heal(world);
  // In the other histories, moving consumers must repair what the faults left without a restart.
  if (seed % 2 === 1) await withoutConsumers(history);
  // Consumers go on, so that every slot can move past what it was made from; then they stop, and slots level out.
  world.workload.stir();
  await history.runUntilDone('ready', restMs);
  world.workload.rest();
  await history.runUntilDone('level', levelMs);
  await afterwards(history);
  await withoutConsumers(history);
  if (checks.violation === null && seed % 3 === 0) await afterLastBatch(history);
  history.end();
  const restored =
    notes === null || checks.violation !== null ? null : await restoredHistory(seed, history, notes, sabotage);
  // No event goes around the event loop: whoever runs many seeds is to stay reachable.
  await new Promise((resolve) => setImmediate(resolve));
  const last = restored ?? history;
  return {
    seed,
    cluster: `PostgreSQL ${String(world.major)}, ${String(world.members.length)} members, method ${world.config.method}`,
    violation: last.checks.violation,
    checked: new Set([...checks.judge.checked, ...last.checks.judge.checked]),
    events: history.events + (restored?.events ?? 0),
    virtualMs: world.time.nowMs() + (restored?.world.time.nowMs() ?? 0),
    digest: `${world.trace.digest()}${restored?.world.trace.digest() ?? ''}`,
    lastLines: last.world.trace.tail(),
  };
}

/** What follows when a backup of the cluster is restored to some moment; null = there is nothing to restore the slots from. */
async function restoredHistory(
  seed: number,
  { world, keepLines }: History,
  notes: SlotNotes,
  sabotage: Sabotage,
): Promise<History | null> {
  const random = world.random.fork();
  const backup = world.major < slotBackupsSince ? null : someBackup(notes, world, random);
  if (backup === null) return null;
  // Another cluster, with a Consul that knows nothing of it, on hosts like those of the original.
  const history = new History(seed, sabotage, keepLines);
  const { checks, world: restored } = history;
  restored.trace.add(
    'operator',
    `restores the data of ${backup.moment.atMs} ms, up to ${formatLsn(backup.moment.lsn)}`,
  );
  const lost = await restoreInto(restored, backup);
  const forgotten = forgottenSlot(notes, backup);
  if (forgotten !== null)
    checks.judge.check(
      'notedForRestore',
      forgotten !== false && `slot ${forgotten} was not written down for a restore`,
    );
  const missed = missedAfterRestore(restored, backup);
  if (restored.members[0]!.server.logicalSlots().length > 0)
    checks.judge.check('nothingMissedAfterRestore', missed !== null && `after a restore ${missed}`);
  restored.writeConfig({ ...world.config, pause: false, recreateLost: true });
  restored.workload.stir();
  for (const member of restored.members) restored.startAgent(member);
  await history.runUntilDone('ready', lateMs, () => unrecordedAfterRestore(restored, lost));
  if (lost.length > 0) checks.judge.check('restoreLossRecorded', unrecordedAfterRestore(restored, lost) ?? false);
  history.end();
  return history;
}

/** A world, and what is checked while it goes on. */
class History {
  readonly world: World;
  readonly checks: Checks;
  readonly keepLines: number;
  events = 0;

  constructor(seed: number, sabotage: Sabotage, keepLines: number) {
    this.keepLines = keepLines;
    const holder: { checks: Checks | null } = { checks: null };
    const witness = (built: World): Witness => {
      holder.checks = new Checks(built);
      return holder.checks.witness();
    };
    this.world = new World(seed, witness, sabotage, keepLines);
    this.checks = holder.checks!;
  }

  async runUntil(untilMs: number): Promise<void> {
    while (this.checks.violation === null && (await this.world.time.step(untilMs))) {
      this.events += 1;
      this.checks.afterStep();
    }
  }

  /** `more`: what else has to be reached; null = nothing is left of it. */
  async runUntilDone(goal: Goal, limitMs: number, more: () => string | null = () => null): Promise<void> {
    const { world, checks } = this;
    const endMs = world.time.nowMs() + limitMs;
    for (let left: string | null = 'not looked at yet'; left !== null && checks.violation === null;) {
      await this.runUntil(world.time.nowMs() + 250);
      if (goal === 'unaided' && world.config.restart !== 'allow' && asksForRestart(world))
        world.writeConfig({ ...world.config, restart: 'allow' });
      left = checks.unfinished(goal) ?? more();
      if (left === null || world.time.nowMs() >= endMs)
        checks.judge.check(left?.startsWith('S3') === true ? 'lossRecorded' : 'comesToRest', left ?? false);
    }
  }

  end(): void {
    for (const member of this.world.members) this.world.killAgent(member);
  }
}

/** S2.25: nobody writes or reads, and the operator only runs the command that an agent names. */
async function withoutConsumers(history: History): Promise<void> {
  const { world } = history;
  const { restart } = world.config;
  world.workload.rest();
  await history.runUntilDone('unaided', unaidedMs);
  if (world.config.restart !== restart) world.writeConfig({ ...world.config, restart });
}

/**
 * One long advance leaves the `catalog_xmin` of a copy behind that of the primary's slot. It matters once the protection of the
 * copy begins again: under a new agent, or a new primary.
 */
async function afterLastBatch(history: History): Promise<void> {
  const { world } = history;
  world.workload.lastBatch();
  await history.runUntil(world.time.nowMs() + 4_000);
  const random = world.random.fork();
  if (random.chance(0.3)) world.ha.failover();
  else {
    const member = random.pick(world.members.filter(({ server }) => server !== world.ha.primary));
    world.killAgent(member);
    world.startAgent(member);
  }
  world.disturb();
  await withoutConsumers(history);
}

/** What has to go well when nothing else goes wrong and nobody writes or reads: what is waited for then cannot come by itself. */
async function afterwards(history: History): Promise<void> {
  const { world, checks } = history;
  if (checks.violation !== null) return;
  const random = world.random.fork();
  if (world.major >= 16 && world.config.method !== 'file_copy' && random.chance(lateShares.slot)) {
    slotMadeLate(world, random);
    await history.runUntilDone('ready', lateMs);
  }
  if (world.major >= 17 && world.config.gate !== null && random.chance(lateShares.standby)) {
    standbyGoneLate(world);
    await history.runUntil(world.time.nowMs() + 33_000);
    await history.runUntilDone('ready', lateMs);
  }
  if (world.major >= 16 && world.config.method !== 'file_copy' && random.chance(lateShares.copy)) {
    // It has no slots, and its template begins where a record of the running transactions does: nothing else writes one.
    standbyRebuiltLate(world, random);
    await history.runUntil(world.time.nowMs() + 3_000);
    await history.runUntilDone('idle', lateMs);
  }
}

/** What to show of a history that went wrong. */
export function explain(report: Report): string {
  return [
    `seed ${String(report.seed)} (${report.cluster}): ${report.violation?.message ?? 'no violation'}`,
    ...report.lastLines.slice(-40),
    `Replay it: SLOTKEEPER_SEED=${String(report.seed)} npm test -- sim`,
  ].join('\n');
}
