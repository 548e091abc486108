import {
  child,
  choice,
  described,
  integer,
  isAbsent,
  isMap,
  list,
  object,
  optional,
  parsed,
  refuse,
  refuseSection,
  section,
  setting,
  text,
  transform,
  unused,
  wrong,
  type Field,
  type Place,
} from '../field.ts';
import { defaultPattern, logFields, parsePattern, type LogPattern } from '../log-pattern.ts';
import { filePath } from '../names.ts';
import { tolerant } from '../tolerance.ts';
import { readYaml } from '../yaml-document.ts';

export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal';

export interface LogFiles {
  readonly dir: string;
  /** The number of rotated files to keep. If this or `sizeBytes` is 0, the file is never rotated. */
  readonly count: number;
  readonly sizeBytes: number;
  /** Null = according to the umask. */
  readonly mode: number | null;
}

type JsonField = readonly [field: string, name: string];

/** How lines look and where they go. By default they have Patroni's default format and go to standard output. */
export interface LogOutput {
  readonly pattern?: LogPattern | undefined;
  readonly dateFormat?: string | undefined;
  /** Added to each line of JSON, like `staticFields`. */
  readonly jsonFields?: readonly JsonField[] | undefined;
  readonly staticFields?: Readonly<Record<string, unknown>> | undefined;
  readonly files?: LogFiles | undefined;
}

/** The section `log`. */
export interface LogConfig extends LogOutput {
  readonly level: LogLevel;
  readonly format: 'json' | 'plain';
}

const levels: Readonly<Record<string, LogLevel>> = {
  notset: 'trace',
  trace: 'trace',
  debug: 'debug',
  info: 'info',
  warn: 'warn',
  warning: 'warn',
  error: 'error',
  fatal: 'fatal',
  critical: 'fatal',
};

const level: Field<LogLevel> = parsed('DEBUG, INFO, WARNING, ERROR or CRITICAL (also TRACE, WARN, FATAL)', (raw) => {
  const word = raw.toLowerCase();
  return Object.hasOwn(levels, word) ? levels[word] : undefined;
});

const pattern = parsed(
  `plain, json, or a pattern such as "${defaultPattern}" with ${logFields.join(', ')}`,
  parsePattern,
);

const jsonField: Field<readonly JsonField[]> = (value, place) => {
  if (typeof value === 'string') return [[value, value]];
  const entries = isMap(value) ? Object.entries(value) : null;
  if (entries?.every((entry): entry is [string, string] => typeof entry[1] === 'string') === true) return entries;
  return refuse(place, 'type', value, 'the name of a field, or {field: new name}');
};

const format: Field<string | readonly JsonField[]> = (value, place) => {
  // An environment variable holds a list as text.
  const isList = typeof value === 'string' && !value.includes('%') && /[[,:]/.test(value);
  const document = isList ? readYaml(value.includes('[') ? value : `[${value}]`) : { value };
  if ('problems' in document || !Array.isArray(document.value)) return text('a string or a list')(value, place);
  const fields = tolerant(list(jsonField, 'a list of fields'), () => [])(document.value, place);
  return fields === wrong ? wrong : fields.flat();
};

const staticFields: Field<Readonly<Record<string, unknown>>> = (value, place) =>
  isMap(value) ? value : refuseSection(place, value, 'an object');

const dateFormat = text(
  'a strftime format without %G, %g, %V, %E and %O',
  (it) => !/%[-_0]?[GgVEO^]/.test(it.replaceAll('%%', '')),
);

/** An empty text means that the setting is not given. */
function unlessEmpty<T>(field: Field<T>): Field<T | null> {
  return described<T | null>((value, place) => (isAbsent(value) || value === '' ? null : field(value, place)), {
    ...field.about,
    fallback: null,
  });
}

const declaration = object(
  {
    level: setting('the lowest severity that is logged', optional(level, 'info' as const), { fallback: 'INFO' }),
    format: setting('the layout of a line: a value of `log.type`, or a Patroni format string', unlessEmpty(format), {
      allowed: 'plain, json, a pattern, or a list of JSON fields',
      fallback: 'plain',
    }),
    type: setting('plain text or JSON', optional(choice('plain', 'json'), null)),
    dateformat: setting('the format of `%(asctime)s`', unlessEmpty(dateFormat)),
    static_fields: setting('constant fields for each line of JSON', unlessEmpty(staticFields), {
      allowed: 'an object',
    }),
    dir: setting('log to a file in this directory instead of standard output', unlessEmpty(filePath)),
    file_num: setting('the number of rotated files to keep; 0 turns rotation off', optional(integer(0, 100_000), 4)),
    file_size: setting(
      'the size in bytes at which the file is rotated',
      optional(integer(0, Number.MAX_SAFE_INTEGER), 25_000_000),
    ),
    mode: setting('the permissions of log files', unlessEmpty(integer(0, 0o777)), {
      allowed: 'an octal number such as 0640',
    }),
    // These concern Python's logging, or lines that slotkeeper does not write.
    traceback_level: unused,
    max_queue_size: unused,
    loggers: unused,
    deduplicate_heartbeat_logs: unused,
  },
  'tell',
);

/** The section `log`. */
export const logSection: Field<LogConfig> = transform(section(declaration), (read, place) => {
  const layout = layoutOf(read.type, read.format, child(place, 'format'));
  if (layout === wrong) return wrong;
  const { dir, file_num: count, file_size: sizeBytes, mode } = read;
  return {
    ...layout,
    level: read.level,
    dateFormat: read.dateformat ?? undefined,
    staticFields: read.static_fields ?? undefined,
    files: dir === null ? undefined : { dir, count, sizeBytes, mode },
  };
});

function layoutOf(
  type: LogConfig['format'] | null,
  given: string | readonly JsonField[] | null,
  place: Place,
): Omit<LogConfig, 'level'> | typeof wrong {
  if (given === 'json' || given === 'plain') return { format: given };
  if (type === 'json') {
    const fields = given === null || given.length === 0 ? defaultPattern : given;
    if (typeof fields !== 'string') return { format: type, jsonFields: fields };
    return { format: type, jsonFields: [...fields.matchAll(/(?<=%\()\w+|^\w+$/g)].map(([name]) => [name, name]) };
  }
  if (typeof given !== 'string') {
    // Patroni also ignores a list unless the type is json.
    unused(given, place);
    return { format: 'plain' };
  }
  // Release 0.1.0 ignored every pattern.
  const read = tolerant<LogPattern | 'plain'>(pattern, () => (given.includes('%') ? 'plain' : undefined))(given, place);
  if (read === wrong) return wrong;
  return read === 'plain' ? { format: 'plain' } : { format: 'plain', pattern: read };
}
