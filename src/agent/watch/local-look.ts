import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import { within } from '../../base/waiting.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import type { ConfigDecoder } from '../../domain/config.ts';
import type { LoginsToCheck } from '../../domain/consumer-login.ts';
import type { NotesOnDisk } from '../../domain/disk.ts';
import type { Ledger } from '../../domain/local.ts';
import { type Lsn, maxKnownLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { senderCounts } from '../../domain/senders.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { DeclaredSlot } from '../../domain/slot.ts';
import type { NewerFormat } from '../../domain/stored-format.ts';
import type { ManagedServer } from '../../postgres/managed-port.ts';
import type { EvidencePort } from '../../postgres/monitor-port.ts';
import { LedgerError, type LocalServer, ServerError } from '../../postgres/port.ts';
import type { Observation } from '../../turn/observation.ts';
import { logicalSlots } from '../../turn/select.ts';
import { newsBytes } from '../view/confirmed.ts';
import { newerFilesNews } from './newer-files.ts';
import type { Glancing } from './rhythm.ts';

/** An observation before it is known when it was made. */
type Undated<O> = O extends Observation ? Omit<O, 'atMs' | 'wallMs'> : never;
export type LocalNews = Extract<
  Undated<Observation>,
  {
    kind:
      | 'look'
      | 'server_trouble'
      | 'vitals'
      | 'disk'
      | 'notes'
      | 'ledger'
      | 'ledger_file'
      | 'timeline_history'
      | 'problem';
  }
>;

/** What a look needs. */
export interface LocalPlace {
  readonly server: LocalServer;
  /** Null = slotkeeper does not manage the server. */
  readonly managed: ManagedServer | null;
  /** Absent = the data of a stopped server is not read. */
  readonly evidence?: EvidencePort | undefined;
  readonly clock: Clock;
  readonly decodeConfig: ConfigDecoder;
  /** The slots that the configuration declares now. Absent = publications are not checked. */
  readonly declaredSlots?: () => ReadonlyMap<string, DeclaredSlot> | undefined;
  /** The logins that `status` lists now. Absent = logins are not checked. */
  readonly consumerLogins?: () => LoginsToCheck;
}

export type Emit = (news: LocalNews) => void;

/** What was reported once and does not have to be read again. */
export interface Remembered {
  /** The system identifier whose ledger was read; null = none yet. */
  ledgerOf: string | null;
  /** When the server of the last poll was started; null = there was none. */
  startedAtWallMs: number | null;
  /** The report of a damaged ledger, and when to withdraw it; null = there is none. */
  ledgerDamage: { readonly problem: Problem; readonly untilMs: number } | null;
  notesAreRead: boolean;
  /** The last poll, if it was of a primary and the server has not been found stopped since. */
  asPrimary: ServerLook | null;
  /** The timeline whose history was reported. In another run of the server the same number may mean another timeline. */
  historyOf: { readonly timeline: number; readonly startedAtWallMs: number } | null;
  /** After a failed attempt, the history is not read again before this time. */
  historyNotBeforeMs: number | null;
  diskIsUnreadable: boolean;
  /** The last check for files in a newer format. */
  formats: { readonly atMs: number; readonly newer: readonly NewerFormat[] };
  /** See `Probe.recoveredLsn`. It is read once for each run of the server, because that runs pg_controldata. */
  recovered: { readonly startedAtWallMs: number; readonly lsn: Lsn } | null;
}

export function nothingRemembered(): Remembered {
  return {
    ledgerOf: null,
    startedAtWallMs: null,
    ledgerDamage: null,
    notesAreRead: false,
    asPrimary: null,
    historyOf: null,
    historyNotBeforeMs: null,
    diskIsUnreadable: false,
    formats: { atMs: -Infinity, newer: [] },
    recovered: null,
  };
}

/** Every question to the server is aborted after this time. */
const timeoutMs = 5_000;

/** The pause after the history could not be read: each attempt needs a connection of its own. */
const historyPauseMs = 10_000;

/**
 * One look, and what follows from it. If a managed server does not run, that is what is on its disk. After the first
 * successful look it is the ledger, which belongs to the system identifier that was seen. On a primary, once for each
 * run and timeline, it is the timeline's history. Never throws; null = the look failed.
 */
export async function lookOnce(
  place: LocalPlace,
  remembered: Remembered,
  emit: Emit,
  stop: AbortSignal,
): Promise<ServerLook | null> {
  const { server, managed, clock } = place;
  const startedAtMs = clock.monotonicMs();
  const seen = await answerOf(clock, stop, 'poll the server', (signal) =>
    server.look(signal, place.declaredSlots?.(), place.consumerLogins?.()),
  );
  if (!seen.ok) {
    const trouble = await troubleOf(server, clock, seen.error, stop);
    if (trouble.probed?.probe.identity != null) await readNotes(place, remembered, emit, stop);
    const recovered = await withRecoveredLsn(place, remembered, trouble, stop);
    const positioned = await withPositions(place, remembered, recovered, stop);
    emit(await withStoppedData(place, positioned, stop));
    if (trouble.trouble === 'not_running') await checkFormats(place, remembered, emit, stop);
    if (managed === null || trouble.trouble !== 'not_running') return null;
    await readNotes(place, remembered, emit, stop);
    await inspect(managed, clock, remembered, emit, stop);
    return null;
  }
  const look = seen.value;
  remembered.asPrimary = look.role === 'primary' ? look : null;
  // The notes come before the look, because they may be a reason not to lead with this server.
  await readNotes(place, remembered, emit, stop);
  // Nothing may come between a look and its ledger. If the leader went then, the verdicts from before the ledger would stay.
  const isUnread = remembered.ledgerOf !== look.systemIdentifier;
  const ledger = isUnread ? await readLedger(place, remembered, look, emit, stop) : null;
  const hasRestarted = remembered.startedAtWallMs !== look.startedAtWallMs;
  remembered.startedAtWallMs = look.startedAtWallMs;
  if (!isUnread && hasRestarted && managed === null && look.role === 'standby') {
    const file = await answerOf(clock, stop, 'read the ledger', () => server.readLedger());
    if (file.ok) emit({ kind: 'ledger_file', ledger: file.value });
  }
  emit({ kind: 'look', startedAtMs, look });
  if (ledger !== null) emit({ kind: 'ledger', ledger });
  if (remembered.ledgerDamage !== null && startedAtMs >= remembered.ledgerDamage.untilMs) {
    emit({ kind: 'problem', present: false, problem: remembered.ledgerDamage.problem });
    remembered.ledgerDamage = null;
  }
  await readHistory(server, clock, remembered, look, emit, stop);
  await checkFormats(place, remembered, emit, stop);
  return look;
}

/** Newer files appear after a downgrade or with a copy of another member, so a rare check is enough. */
const formatsEveryMs = 30_000;

async function checkFormats(
  { server: { newerFiles }, clock }: LocalPlace,
  remembered: Remembered,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  const { atMs, newer } = remembered.formats;
  if (newerFiles === undefined || (newer.length === 0 && clock.monotonicMs() - atMs < formatsEveryMs)) return;
  const read = await answerOf(clock, stop, 'check the versions of stored files', newerFiles);
  remembered.formats = { atMs: clock.monotonicMs(), newer: read.ok ? read.value : newer };
  for (const news of newerFilesNews(newer, remembered.formats.newer)) emit(news);
}

/** Whether something has changed on a primary since that look that cannot wait for the next one. */
export async function hasNews(
  { server, clock }: LocalPlace,
  since: ServerLook | null,
  glancing: Glancing | null,
  stop: AbortSignal,
): Promise<boolean> {
  const asked = await answerOf(clock, stop, 'read the WAL position', (signal) => server.glance(signal));
  // If the question failed, a look shows what is wrong.
  if (!asked.ok || since === null || glancing === null) return true;
  const { currentLsn, readableSlots, confirmed, senders } = asked.value;
  if (glancing.followsStandbys && !equal(senders, { ...senderCounts(since.replication), behind: 0 })) return true;
  const known = logicalSlots(since).flatMap(({ confirmedFlushLsn }) => confirmedFlushLsn ?? []);
  const hasMoved = confirmed !== known.reduce((sum, position) => sum + position, 0n);
  const hasWritten = since.currentLsn === null || currentLsn - since.currentLsn >= newsBytes;
  return hasWritten || readableSlots !== known.length || (glancing.followsConsumers && hasMoved);
}

/** The notes beside the data, with the saved cluster configuration decoded. */
export function notesObservation(
  notes: NotesOnDisk,
  decodeConfig: ConfigDecoder,
): Extract<LocalNews, { kind: 'notes' }> {
  // An invalid copy still proves that the cluster has a configuration. A misspelled key in it had no effect when it was saved.
  const configText = parseConfigDocument(notes.configText) === null ? null : notes.configText;
  const config = configText === null ? null : decodeConfig(configText, configText).config;
  return { kind: 'notes', notes: { ...notes, configText }, config };
}

/** Only once: afterwards this agent itself knows what it has written. */
async function readNotes(
  { managed, clock, decodeConfig }: LocalPlace,
  remembered: Remembered,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  if (managed === null || remembered.notesAreRead) return;
  const read = await answerOf(clock, stop, "read the agent's state files", (signal) => managed.recall(signal));
  remembered.notesAreRead = read.ok;
  if (read.ok) emit(notesObservation(read.value, decodeConfig));
  const what = read.ok ? '' : describeError(read.error);
  emit({
    kind: 'problem',
    present: !read.ok,
    problem: { code: 'notes_unreadable', severity: 'error', what, fix: null },
  });
}

/** Reads the data directory of a server that does not run: there is no other source. */
async function inspect(
  managed: ManagedServer,
  clock: Clock,
  remembered: Remembered,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  const startedAtMs = clock.monotonicMs();
  const read = await answerOf(clock, stop, 'inspect the data directory', (signal) => managed.inspect(signal));
  if (read.ok) emit({ kind: 'disk', startedAtMs, disk: read.value });
  if (!read.ok || remembered.diskIsUnreadable) {
    emit({ kind: 'problem', present: !read.ok, problem: inspectProblem(read.ok ? '' : describeError(read.error)) });
  }
  remembered.diskIsUnreadable = !read.ok;
}

function inspectProblem(what: string): Problem {
  return { code: 'data_directory_unreadable', severity: 'error', what, fix: null };
}

type Trouble = Extract<LocalNews, { kind: 'server_trouble' }>;

async function troubleOf(server: LocalServer, clock: Clock, error: unknown, stop: AbortSignal): Promise<Trouble> {
  const { trouble, sqlstate } = error instanceof ServerError ? error : { trouble: 'other' as const, sqlstate: null };
  const startedAtMs = clock.monotonicMs();
  const [interrupted, probed] = await Promise.all([
    answerOf(clock, stop, 'check for an interrupted copy', () => server.copyWasInterrupted()),
    stop.aborted ? undefined : server.monitor?.probe({ trouble, sqlstate }).catch(() => null),
  ]);
  return {
    kind: 'server_trouble',
    // If the probe fails, a closed port does not prove that the server has stopped.
    trouble: probed === null ? 'other' : (probed?.trouble ?? trouble),
    ...(probed == null ? {} : { probed: { probe: probed.probe, startedAtMs } }),
    why: describeError(error),
    // If this is not known, somebody else is assumed to have stopped the server.
    copyInterrupted: interrupted.ok && interrupted.value,
  };
}

async function withPositions(
  { server, clock }: LocalPlace,
  remembered: Remembered,
  trouble: Trouble,
  stop: AbortSignal,
): Promise<Trouble> {
  const [last, read] = [remembered.asPrimary, server.positionsAtShutdown];
  if (trouble.trouble !== 'not_running' || last === null || read === undefined) return trouble;
  remembered.asPrimary = null;
  const saved = await answerOf(clock, stop, 'read the slots of the stopped server', () => read(last));
  return saved.ok && saved.value !== null ? { ...trouble, atShutdown: saved.value } : trouble;
}

/** It is read after every failed look, because somebody may rewind or replace the data. */
async function withStoppedData(
  { evidence, managed, clock }: LocalPlace,
  trouble: Trouble,
  stop: AbortSignal,
): Promise<Trouble> {
  if (trouble.trouble !== 'not_running' || managed !== null || evidence === undefined) return trouble;
  const read = await answerOf(clock, stop, 'read the data of the stopped server', () => evidence.stoppedData());
  return read.ok ? { ...trouble, stoppedData: read.value } : trouble;
}

async function withRecoveredLsn(
  { managed, clock }: LocalPlace,
  remembered: Remembered,
  trouble: Trouble,
  stop: AbortSignal,
): Promise<Trouble> {
  const { probed } = trouble;
  if (managed === null || probed?.probe.identity?.role !== 'standby' || !probed.probe.accepts) return trouble;
  const { startedAtWallMs } = probed.probe.identity;
  if (remembered.recovered?.startedAtWallMs !== startedAtWallMs) {
    const read = await answerOf(clock, stop, 'read the control file', (signal) => managed.inspect(signal));
    if (!read.ok || read.value.kind !== 'cluster') return trouble;
    const { checkpointLsn, minRecoveryEndLsn } = read.value.control;
    remembered.recovered = { startedAtWallMs, lsn: maxKnownLsn(checkpointLsn, minRecoveryEndLsn) };
  }
  return { ...trouble, probed: { ...probed, probe: { ...probed.probe, recoveredLsn: remembered.recovered.lsn } } };
}

async function readLedger(
  { server, clock }: LocalPlace,
  remembered: Remembered,
  { systemIdentifier }: ServerLook,
  emit: Emit,
  stop: AbortSignal,
): Promise<Ledger | null> {
  const read = await answerOf(clock, stop, 'read the ledger', () => server.readLedger());
  let ledger: Ledger;
  if (read.ok) {
    ledger = read.value;
  } else if (read.error instanceof LedgerError) {
    ledger = read.error.empty;
    const problem = ledgerProblem(read.error);
    remembered.ledgerDamage = { problem, untilMs: clock.monotonicMs() + ledgerDamageShownMs };
    emit({ kind: 'problem', present: true, problem });
  } else {
    return null;
  }
  remembered.ledgerOf = systemIdentifier;
  return ledger;
}

async function readHistory(
  server: LocalServer,
  clock: Clock,
  remembered: Remembered,
  look: ServerLook,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  const { timeline, startedAtWallMs } = look;
  const { historyOf } = remembered;
  const isTold = historyOf?.timeline === timeline && historyOf.startedAtWallMs === startedAtWallMs;
  if (look.role !== 'primary' || isTold) return;
  const notBeforeMs = remembered.historyNotBeforeMs;
  if (notBeforeMs !== null && clock.monotonicMs() < notBeforeMs) return;
  const what = `read the history of timeline ${timeline}`;
  const read = await answerOf(clock, stop, what, (signal) => server.timelineHistory(timeline, signal));
  if (read.ok) {
    remembered.historyOf = { timeline, startedAtWallMs };
    remembered.historyNotBeforeMs = null;
    if (notBeforeMs !== null) emit({ kind: 'problem', present: false, problem: historyProblem('') });
    emit({ kind: 'timeline_history', timeline, switches: read.value });
  } else {
    remembered.historyNotBeforeMs = clock.monotonicMs() + historyPauseMs;
    // The advice on privileges is only for a refusal, not for a server that stops or is too slow.
    const isRefused = read.error instanceof ServerError && read.error.trouble === 'refused';
    if (isRefused) emit({ kind: 'problem', present: true, problem: historyProblem(describeError(read.error)) });
  }
}

/** The agent replaces a damaged ledger at once. The problem stays only long enough to be logged and scraped. */
const ledgerDamageShownMs = 60_000;

function ledgerProblem(error: LedgerError): Problem {
  return {
    code: 'ledger_unreadable',
    severity: 'warning',
    what: `${describeError(error)}; the slots on this member must be verified again`,
    fix: null,
  };
}

function historyProblem(what: string): Problem {
  return {
    code: 'timeline_history_unreadable',
    severity: 'warning',
    what,
    fix: hints.timeline_history_unreadable,
  };
}

type Answer<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: unknown };

/** The answer, or ServerError after `timeoutMs`, whether the call listens to its signal or not. Never rejects. */
async function answerOf<T>(
  clock: Clock,
  stop: AbortSignal,
  verb: string,
  call: (signal: AbortSignal) => Promise<T>,
): Promise<Answer<T>> {
  const givenUp = (stopped: boolean): Error =>
    new ServerError(`${verb}: ${stopped ? 'canceled' : `no answer in ${timeoutMs} ms`}`, 'timeout', null);
  try {
    return { ok: true, value: await within(clock, timeoutMs, stop, call, givenUp) };
  } catch (error) {
    return { ok: false, error };
  }
}
