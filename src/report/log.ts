import { pino, stdTimeFunctions, type DestinationStream, type LevelWithSilent, type Logger } from 'pino';
import { ignoreElements, tap, type Observable } from 'rxjs';
import type { AgentEvent, EventKind } from './event.ts';
import { plainLine } from './log-line.ts';
import { redact } from './redact.ts';
import { fieldsOf, wordsOf } from './wording.ts';

export interface LogSettings {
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
  return { settings: { level: level ?? configured.level, format: format ?? configured.format }, mistakes };
}

function isLevel(word: string): word is LevelWithSilent {
  return levels.includes(word);
}

function isFormat(word: string): word is LogSettings['format'] {
  return word === 'json' || word === 'plain';
}

/**
 * A logger that writes to standard output, or to `destination`. Everything is written in this thread and at once: a
 * worker would cost a second heap, and the last lines before a crash are those that matter. Nothing that looks like a
 * password gets into a line.
 */
export function createLogger(settings: LogSettings & { readonly destination?: DestinationStream }): Logger {
  const output = settings.destination ?? pino.destination({ fd: 1, sync: true });
  return pino(
    {
      level: settings.level,
      base: null,
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (level) => ({ level }) },
      hooks: { streamWrite: redact },
    },
    settings.format === 'plain' ? readable(output) : output,
  );
}

function readable(output: DestinationStream): DestinationStream {
  return {
    write: (line) => {
      output.write(plainLine(line));
    },
  };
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
