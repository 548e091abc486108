import { Socket } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { pino, stdTimeFunctions, type DestinationStream, type LevelWithSilent, type Logger } from 'pino';
import { ignoreElements, tap, type Observable } from 'rxjs';
import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import type { LogFiles, LogOutput } from '../../config/sections/log.ts';
import type { AgentEvent, EventKind } from '../event/event.ts';
import type { LogFallback, LogFile } from './log-file.ts';
import { jsonLine, plainLine } from './log-line.ts';
import type { TransportEvent, TransportOptions } from './log-transport.ts';
import { pipeOutput } from './standard-output.ts';
import { redact } from '../../base/redact.ts';
import { fieldsOf, wordsOf } from '../words/wording.ts';

export interface LogSettings extends LogOutput {
  readonly level: LevelWithSilent;
  /** `plain` = for people; one line per event either way. */
  readonly format: 'json' | 'plain';
}

const levels: readonly string[] = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'];

/**
 * The environment wins over the configuration: `SLOTKEEPER_LOG_LEVEL` and `SLOTKEEPER_LOG_FORMAT`. An unknown value
 * changes nothing and is reported in `mistakes`.
 */
export function logSettings(
  configured: LogSettings,
  environment: Readonly<Record<string, string | undefined>>,
): { readonly settings: LogSettings; readonly mistakes: readonly string[] } {
  const mistakes: string[] = [];
  const read = <T extends string>(name: string, isKnown: (word: string) => word is T, allowed: string): T | null => {
    const word = environment[name]?.trim().toLowerCase() ?? '';
    if (word === '' || isKnown(word)) return word === '' ? null : word;
    mistakes.push(`${name} is ${JSON.stringify(word)}, allowed: ${allowed}`);
    return null;
  };
  const level = read('SLOTKEEPER_LOG_LEVEL', isLevel, levels.join(', '));
  const format = read('SLOTKEEPER_LOG_FORMAT', isFormat, 'json, plain');
  return {
    settings: { ...configured, level: level ?? configured.level, format: format ?? configured.format },
    mistakes,
  };
}

function isLevel(word: string): word is LevelWithSilent {
  return levels.includes(word);
}

function isFormat(word: string): word is LogSettings['format'] {
  return word === 'json' || word === 'plain';
}

/** `destination` replaces standard output. */
type LogOptions = LogSettings & { readonly destination?: DestinationStream };

export interface Log {
  readonly logger: Logger;
  /** Applies reloaded settings. */
  readonly adopt: (settings: LogSettings) => void;
}

/**
 * Logs to standard output, or to the file `fileName` in `log.dir`. Only a file needs a worker thread and its heap.
 * Standard output is written at once, because the last lines before a crash are those that matter. Nothing that looks like a
 * password gets into a line.
 */
export function openLog(options: LogOptions, fileName = 'patroni.log', open = openTransport): Log {
  let settings: LogSettings = options;
  const output: DestinationStream =
    options.destination ??
    standardOutput((lines) =>
      logger.warn({ lines }, `Dropped ${lines} log lines, because standard output was not read`),
    );
  const lineOf = (json: string): string => (settings.format === 'plain' ? plainLine : jsonLine)(json, settings);
  const openFile = ({ files }: LogSettings): LogFile | null => {
    if (files === undefined) return null;
    const direct = loggerTo((json) => output.write(lineOf(json)), 'warn');
    return open(join(files.dir, fileName), files, {
      write: (line) => output.write(line),
      warn: (why) => direct.warn({ why }, `Cannot write to log.dir; logging to standard output instead: ${why}`),
    });
  };
  let file = openFile(settings);
  const logger = loggerTo((json) => (file ?? output).write(lineOf(json)), settings.level);
  return {
    logger,
    adopt: (next) => {
      if (!equal(next.files, settings.files)) {
        file?.close();
        file = openFile(next);
      }
      settings = next;
      logger.level = next.level;
    },
  };
}

function standardOutput(lost: (lines: number) => void): DestinationStream {
  const { stdout } = process;
  return stdout instanceof Socket && !stdout.isTTY ? pipeOutput(stdout, lost) : pino.destination({ fd: 1, sync: true });
}

function openTransport(path: string, files: LogFiles, fallback: LogFallback): LogFile {
  const options: TransportOptions = { path, files, lastLine: '\0' };
  const target = new URL('log-transport.js', import.meta.url).href;
  // The thread does not need the agent's environment, which can contain passwords.
  const transport = pino.transport({ target, options, worker: { env: {}, execArgv: [] } });
  const on = (event: TransportEvent, listener: (text: string) => void): void => void transport.on(event, listener);
  on('unwritten', (line) => fallback.write(line));
  on('trouble', (why) => fallback.warn(why));
  // `end` blocks this thread until the file is closed, which on a frozen disk would outlast a lease.
  on('file_closed', () => transport.end());
  let isAlive = true;
  transport.on('error', (error: unknown) => {
    isAlive = false;
    fallback.warn(describeError(error));
  });
  return {
    write: (line) => void (isAlive ? transport : fallback).write(line),
    close: () => {
      if (isAlive) transport.write(`${options.lastLine}\n`);
    },
  };
}

/** The same for a program that has no reload. */
export function createLogger(options: LogOptions): Logger {
  return openLog(options).logger;
}

function loggerTo(write: (json: string) => void, level: LevelWithSilent): Logger {
  return pino(
    {
      level,
      base: null,
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      hooks: { streamWrite: redact },
    },
    { write },
  );
}

/** The agent's individual steps, which only debugging needs. */
const steps: ReadonlySet<EventKind> = new Set(['action_done', 'action_refused', 'held', 'released']);

/** Writes an event of that member's agent to the log: a line with its sentence, and in JSON also with its code and data. */
export function logEvent(
  event: AgentEvent,
  logger: Logger,
  member: string,
  format: LogSettings['format'] = 'plain',
): void {
  // There is one of these for every advance of every slot.
  if (event.kind === 'action_done' && !logger.isLevelEnabled('debug')) return;
  const { level, text } = wordsOf(event, member);
  // The plain log omits what another line already says. Programs wait for particular events, so they get each one.
  const isRaised = format === 'json' && level === 'debug' && !steps.has(event.kind);
  logger[isRaised ? 'info' : level](fieldsOf(event), text);
}

/** Writes every event to the log. Emits nothing; completes with the events. */
export function logEvents(
  events$: Observable<AgentEvent>,
  logger: Logger,
  member: string,
  format: LogSettings['format'] = 'plain',
): Observable<never> {
  return events$.pipe(
    tap((event) => {
      logEvent(event, logger, member, format);
    }),
    ignoreElements(),
  );
}
