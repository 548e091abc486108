import { shell } from '../../base/command.ts';
import { printable } from '../../base/printable.ts';
import { titled } from '../../base/titled.ts';
import { assess } from '../../cluster/assessment.ts';
import { configIn, isPausedIn } from '../../cluster/config.ts';
import {
  candidateWaits,
  heldBackBecause,
  impossibleBecause,
  isOnlyObserved,
  isPromotionOpen,
  withReason,
} from '../../cluster/handover-refusal.ts';
import { isSyncStandby, standbysUnder } from '../../cluster/sync.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { encodeFailover } from '../../consul/codec/lead.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { FailoverRequest } from '../../domain/lead.ts';
import { readTimestamp } from '../../domain/timestamp.ts';
import { scheduledTime } from '../arguments/scheduled-time.ts';
import { type ClusterReading, withCluster } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { summarize } from '../status/cluster-summary.ts';
import { listLines } from '../status/list.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { askForHandover, candidateTable, type HandoverAnswers } from './handover-questions.ts';

export interface HandoverOptions extends AccessOptions, HandoverAnswers {
  /** Slots that are not ready on the candidate do not delay it. */
  readonly unreadySlots: boolean;
  /** No primary runs, whatever the keys allow for. Implies `unreadySlots`. */
  readonly primaryStopped?: boolean;
  /** Wait until another member leads. */
  readonly wait: boolean;
  /** Without asking. */
  readonly force: boolean;
}

type Action = 'switchover' | 'failover';

/** As long as Patroni's REST API waits for the result, with its default `loop_wait`. */
const timeoutMs = 20_000;
/** A candidate may have to wait for the end of the former leader's lease. */
const leaseWaitMs = 60_000;
/** A new leader has no successor until a standby follows it. The final list waits this long for that. */
const settlingMs = 3_000;

/** Writes the request to the key `failover`, where the agents find it even if no REST interface can be reached. */
export function handOver(action: Action, options: HandoverOptions, terminal: Terminal): Promise<ExitCode> {
  return withCluster(options, terminal, async (reading) => {
    const { keys, access, configProblems } = reading;
    const present = leaderName(keys);
    if (reading.reader === 'observe')
      throw new Error(`Patroni manages the cluster ${access.scope}; run patronictl ${action} instead`);
    if (isOnlyObserved(keys))
      throw new Error(
        `${action} is not available with ha: observe; stop the primary, then run slotkeeper promote on the standby that slotkeeper status names`,
      );
    for (const line of listLines(summarize(access.scope, keys, configProblems), terminal)) terminal.out(line);
    const isAsked = !options.force && (action === 'failover' || present !== null);
    if (isAsked) for (const line of tableLines(candidateTable(keys, options.site), terminal)) terminal.out(line);
    const { ask } = terminal;
    const given = isAsked && ask !== undefined ? await askForHandover(action, options, keys, ask) : options;
    const { candidate, site } = given;
    const leader = action === 'failover' ? null : (given.leader ?? present);
    const scheduledAt = scheduledTime(given.scheduled);
    const overruled =
      options.primaryStopped === true
        ? ({ force: true, isPrimaryStopped: true } as const)
        : { force: options.unreadySlots };
    const request = { leader, candidate, scheduledAt, ...overruled, ...(site === null ? {} : { site }) };
    refuse(action, request, keys);

    const from = present === null ? '' : `, demoting the current leader ${present}`;
    const when = scheduledAt === null ? '' : ` at ${scheduledAt}`;
    const to = candidate !== null ? ` to ${candidate}` : site === null ? '' : ` to the site ${site}`;
    const question = `Are you sure you want to ${action} the cluster ${access.scope}${to}${when}${from}?`;
    if (!options.force && !(await confirmed(terminal, question))) return exitCodes.failure;

    const value = encodeFailover(request);
    const index = keys.failover?.modifyIndex ?? 0;
    const written = await reading.consul.transact(
      [{ verb: 'cas', key: reading.names.failover, value, index }],
      terminal.stop,
    );
    if (written.kind === 'refused')
      throw new Error(`another switchover or failover was requested at the same time (${written.why}); try again`);
    if (scheduledAt !== null || !options.wait) {
      terminal.out(`${titled(action)} ${scheduledAt === null ? 'requested' : 'scheduled'}`);
      return exitCodes.ok;
    }
    const done = untilDone(action, candidate, reading, terminal, written.entries[0]?.modifyIndex ?? 0);
    const goesOn = `the ${action} continues; ${shell`slotkeeper list ${access.scope}`.text} shows the result`;
    return unlessInterrupted(done, terminal, goesOn);
  });
}

/** What can be known to be wrong before anything is written. Throws UsageError or Error with the reason. */
function refuse(action: Action, request: FailoverRequest, keys: ClusterKeys): void {
  const { leader, candidate, site = null, scheduledAt } = request;
  const config = configIn(keys);
  if (action === 'failover' && candidate === null)
    throw new UsageError('Failover could be performed only to a specific candidate (--candidate)');
  if (candidate !== null && site !== null) throw new UsageError('specify --candidate or --site, not both');
  if (action === 'switchover' && leader === null) throw new Error('This cluster has no leader');
  if (candidate !== null && candidate === leaderName(keys))
    throw new Error(`Member ${candidate} is already the leader of the cluster`);
  if (isPausedIn(keys) && candidate === null)
    throw new UsageError('Switchover is possible only to a specific candidate in a paused state (--candidate)');
  if (isPausedIn(keys) && scheduledAt !== null) throw new Error("Can't schedule switchover in the paused state");
  if (scheduledAt !== null && (readTimestamp(scheduledAt)?.atWallMs ?? 0) < Date.now())
    throw new UsageError('Cannot schedule switchover in the past');
  const why = impossibleBecause(request, keys, config);
  if (why === null) return;
  const synchronous = standbysUnder(keys, leaderName(keys)).filter((name) => isSyncStandby(keys, name));
  const isPassedOver =
    action === 'switchover' && candidate !== null && synchronous.length > 0 && !synchronous.includes(candidate);
  throw new Error(isPassedOver ? `${why}; only a synchronous standby can take over: ${synchronous.join(', ')}` : why);
}

async function untilDone(
  action: Action,
  candidate: string | null,
  reading: ClusterReading,
  terminal: Terminal,
  index: number,
): Promise<ExitCode> {
  const before = leaderName(reading.keys);
  let heldBack: string | null = null;
  const until = (ms: number): Promise<ClusterKeys> =>
    waitForKeys(reading, ms, terminal.stop, (seen) => {
      heldBack = heldBackBecause(seen) ?? heldBack;
      const leader = leaderName(seen);
      const isOver = (leader !== null && leader !== before && !isPromotionOpen(seen)) || seen.failover === null;
      return { isEnough: isOver && seen.index >= index, seen };
    });
  const first = await until(timeoutMs);
  const waits = candidateWaits(first);
  if (waits !== null) terminal.err(printable(waits));
  const keys = waits !== null || (before === null && isPromotionOpen(first)) ? await until(leaseWaitMs) : first;
  const leader = leaderName(keys);
  const { access } = reading;
  if (leader === null || leader === before || isPromotionOpen(keys)) {
    terminal.err(withReason(`${titled(action)} ${keys.failover === null ? 'failed' : 'status unknown'}`, heldBack));
    return exitCodes.failure;
  }
  const done = `${action === 'failover' ? 'failed' : 'switched'} over to "${leader}"`;
  terminal.out(
    candidate === null || candidate === leader ? `Successfully ${done}` : `${titled(done)} instead of "${candidate}"`,
  );
  const settled = await waitForKeys(reading, settlingMs, terminal.stop, (seen) => ({
    // A loss does not end by itself.
    isEnough: assess(seen).concerns.every(({ isCritical, subject }) => isCritical !== true || subject === 'loss'),
    seen,
  })).catch(() => keys);
  for (const line of listLines(summarize(access.scope, settled, []), terminal)) terminal.out(line);
  return exitCodes.ok;
}

/** `slotkeeper failover`: the candidate takes over, even if nobody leads, in pause, or if the candidate is not synchronous. */
export function failover(
  options: Omit<HandoverOptions, 'leader' | 'site' | 'scheduled'>,
  terminal: Terminal,
): Promise<ExitCode> {
  return handOver('failover', { ...options, leader: null, site: null, scheduled: null }, terminal);
}

/** `slotkeeper switchover`: the leader hands over in order, now or at a given time; no acknowledged change is lost. */
export function switchover(options: HandoverOptions, terminal: Terminal): Promise<ExitCode> {
  return handOver('switchover', options, terminal);
}
