/** The attributes of a record in Python's `logging`, which Patroni's `log.format` refers to. */
const textFields = [
  'asctime',
  'levelname',
  'message',
  'msg',
  'name',
  'module',
  'filename',
  'pathname',
  'funcName',
  'processName',
  'threadName',
  'taskName',
] as const;
const numberFields = ['created', 'msecs', 'relativeCreated', 'levelno', 'lineno', 'process', 'thread'] as const;

export type LogRecord = Readonly<
  Record<(typeof textFields)[number], string> & Record<(typeof numberFields)[number], number>
>;
export const logFields: readonly string[] = [...textFields, ...numberFields];

/** For example `%(levelname)-8.4s`. */
export interface Placeholder {
  readonly field: string;
  readonly flags: string;
  readonly width: number;
  readonly precision: number | null;
  readonly conversion: string;
}

export type LogPattern = readonly (string | Placeholder)[];

export const defaultPattern = '%(asctime)s %(levelname)s: %(message)s';

/** Undefined = it has no placeholder, or one that cannot be filled. */
export function parsePattern(text: string): LogPattern | undefined {
  const parts: (string | Placeholder)[] = [];
  for (const match of text.matchAll(/[^%]+|%%|%\((\w+)\)([-+0 ]{0,4})(\d{0,3})(?:\.(\d{1,5}))?l?([srdifxX])|%/g)) {
    const [whole, field, flags = '', width, precision, conversion = 's'] = match;
    const allowed: readonly string[] = 'sr'.includes(conversion) ? logFields : numberFields;
    if (whole === '%' || (field !== undefined && !allowed.includes(field))) return undefined;
    if (field === undefined) parts.push(whole.replace('%%', '%'));
    else
      parts.push({
        field,
        flags,
        width: Number(width),
        precision: precision === undefined ? null : Number(precision),
        conversion,
      });
  }
  return parts.some((part) => typeof part !== 'string') ? parts : undefined;
}
