import strftime from 'strftime';
import { printable } from '../../base/printable.ts';
import type { LogRecord, Placeholder } from '../../config/log-pattern.ts';
import type { LogOutput } from '../../config/sections/log.ts';

/** The C locale's forms, where the package has others. */
const expansions: Readonly<Record<string, string>> = { '%c': '%a %b %e %T %Y', '%x': '%D', '%X': '%T' };

type Fields = Readonly<Record<string, unknown>>;

/** Patroni's names and numbers of the levels, for whatever reads its log. */
const levels: Readonly<Record<string, readonly [string, number]>> = {
  trace: ['DEBUG', 10],
  debug: ['DEBUG', 10],
  info: ['INFO', 20],
  warn: ['WARNING', 30],
  error: ['ERROR', 40],
  fatal: ['CRITICAL', 50],
};

/** A line for people, from the line of JSON that pino makes. Without a pattern it has Patroni's default format. */
export function plainLine(json: string, { pattern, dateFormat }: LogOutput = {}): string {
  const record = recordOf(JSON.parse(json) as Fields, dateFormat);
  if (pattern === undefined) return `${record.asctime} ${record.levelname}: ${record.message}\n`;
  return `${pattern.map((part) => (typeof part === 'string' ? part : filled(part, record))).join('')}\n`;
}

/** pino's line with the configured fields added. */
export function jsonLine(json: string, { jsonFields = [], staticFields, dateFormat }: LogOutput): string {
  if (jsonFields.length === 0 && staticFields === undefined) return json;
  const own = JSON.parse(json) as Fields;
  const known: Fields = { ...recordOf(own, dateFormat), ...own, ...staticFields };
  const added = Object.fromEntries(jsonFields.map(([field, name]) => [name, known[field] ?? null]));
  return `${JSON.stringify({ ...own, ...staticFields, ...added })}\n`;
}

function recordOf({ time, level, msg }: Fields, dateFormat: string | undefined): LogRecord {
  const date = new Date(String(time));
  const [levelname, levelno] = levels[String(level)] ?? [String(level).toUpperCase(), 0];
  const message = printable(typeof msg === 'string' ? msg.replaceAll(/\s*\n\s*/g, ' ') : '');
  const name = 'slotkeeper';
  return {
    ...{ asctime: logTime(date, dateFormat), created: date.getTime() / 1_000, msecs: date.getMilliseconds() },
    ...{ relativeCreated: performance.now(), levelname, levelno, message, msg: message, process: process.pid },
    // Places in Python's source, and its threads, have no counterpart.
    ...{ name, module: name, filename: name, pathname: name, funcName: 'agent', lineno: 0 },
    ...{ processName: 'MainProcess', threadName: 'MainThread', taskName: 'None', thread: 0 },
  };
}

function filled(placeholder: Placeholder, record: Fields): string {
  const { field, flags, width, conversion } = placeholder;
  const isNumber = !'sr'.includes(conversion);
  const sign = isNumber ? (['+', ' '].find((flag) => flags.includes(flag)) ?? '') : '';
  const text = converted(record[field], placeholder);
  if (flags.includes('-')) return (sign + text).padEnd(width);
  return isNumber && flags.includes('0')
    ? sign + text.padStart(width - sign.length, '0')
    : (sign + text).padStart(width);
}

function converted(value: unknown, { conversion, precision }: Placeholder): string {
  if (conversion === 'r' && typeof value === 'string') return `'${value.replaceAll(/['\\]/g, '\\$&')}'`;
  if ('sr'.includes(conversion)) return String(value).slice(0, precision ?? undefined);
  if (conversion === 'f') return Number(value).toFixed(Math.min(precision ?? 6, 100));
  const digits = Math.trunc(Number(value)).toString('xX'.includes(conversion) ? 16 : 10);
  return (conversion === 'X' ? digits.toUpperCase() : digits).padStart(precision ?? 0, '0');
}

/** Local time in the format of `log.dateformat`. As in the C library, an unknown directive stays as it is. */
function logTime(date: Date, format: string | undefined): string {
  if (format === undefined) return strftime('%F %T,%L', date);
  return format.replaceAll(/%[-_0]?[aAbBcCdDeFhHIjklmMnpPrRsStTuUwWxXyYzZ%]/g, (directive) =>
    directive === '%Z' ? zoneName(date) : strftime(expansions[directive] ?? directive, date),
  );
}

/** Each locale abbreviates only the zones of its own region. */
function zoneName(date: Date): string {
  for (const locale of ['en-US', 'en-GB', 'en-AU', 'en-IN', 'ja-JP']) {
    const name = / ([A-Z]{3,5})$/.exec(date.toLocaleDateString(locale, { timeZoneName: 'short' }))?.[1];
    if (name !== undefined) return name;
  }
  return strftime('%z', date);
}
