import { printable } from '../../base/printable.ts';

export type Colour = 'green' | 'yellow' | 'red';

/** `value`: what programs get instead of the text. */
export type Cell = string | number | { readonly text: string; readonly colour?: Colour; readonly value?: unknown };

export interface Column {
  readonly name: string;
  readonly align: 'left' | 'right';
}

export const left = (name: string): Column => ({ name, align: 'left' });
export const right = (name: string): Column => ({ name, align: 'right' });

export interface Table {
  readonly title: string | null;
  /** If the terminal is too narrow, the last column is the first one that is broken into lines. */
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
}

export interface Fitting {
  /** Null = as wide as it gets. */
  readonly columns: number | null;
  readonly colour: boolean;
}

const codes: Readonly<Record<Colour, number>> = { green: 32, yellow: 33, red: 31 };
/** The last column gives way first, but not below this: it holds sentences. */
const narrowestLast = 20;
/** Narrower than this no column can be read. */
const narrowest = 6;
/** Where a text may be broken: not in the indentation of `topology`. */
const between = /(?<=[^ +]) /;

export function paint(text: string, colour: Colour, fitting: Pick<Fitting, 'colour'>): string {
  return fitting.colour ? `\u001b[${codes[colour]}m${text}\u001b[0m` : text;
}

export function textOf(cell: Cell): string {
  return typeof cell === 'object' ? cell.text : String(cell);
}

/**
 * A table in lines of `+`, `-` and `|`, like patronictl's. The contents of the cells are made safe to print. If the
 * last column does not fit beside the others, its texts are below their rows. If the others do not fit either, each cell has a line.
 */
export function tableLines(table: Table, fitting: Fitting): readonly string[] {
  const { title, columns, rows } = table;
  const texts = rows.map((row) => columns.map((_, at) => printable(textOf(row[at] ?? ''))));
  const all = [columns.map(({ name }) => name), ...texts];
  const fitted = widthsOf(all, fitting.columns);
  const widths =
    fitted ??
    narrowed(
      all.map((cells) => cells.slice(0, -1)),
      fitting.columns ?? 0,
    );
  if (fitted === null && (widths.length === 0 || widthOf(widths) > (fitting.columns ?? 0)))
    return recordLines(table, fitting);
  const linesOf = (cells: readonly string[], row: readonly Cell[]): readonly string[] => {
    const wrapped = widths.map((width, at) => wrap(cells[at] ?? '', width));
    const height = Math.max(...wrapped.map((lines) => lines.length));
    return Array.from({ length: height }, (_, index) => {
      const parts = widths.map((width, at) => {
        const padded = pad(wrapped[at]?.[index] ?? '', width, columns[at]?.align ?? 'left');
        const cell = row[at];
        return typeof cell === 'object' && cell.colour !== undefined ? paint(padded, cell.colour, fitting) : padded;
      });
      return `| ${parts.join(' | ')} |`;
    });
  };
  const rule = `+${widths.map((width) => '-'.repeat(width + 2)).join('+')}+`;
  const below = (text: string): readonly string[] => {
    if (fitted !== null || text === '') return [];
    const room = rule.length - 6;
    return wrap(`${columns.at(-1)?.name ?? ''}: ${text}`, room).map((line) => `|   ${pad(line, room, 'left')} |`);
  };
  const body = rows.flatMap((row, at) => [...linesOf(texts[at] ?? [], row), ...below(texts[at]?.at(-1) ?? '')]);
  return [...withTitle(rule, title, fitting), ...linesOf(all[0] ?? [], []), rule, ...body, rule];
}

/** Like the expanded display of psql. */
function recordLines({ title, columns, rows }: Table, fitting: Fitting): readonly string[] {
  const room = fitting.columns ?? Infinity;
  const cellLines = (name: string, cell: Cell): readonly string[] => {
    if (textOf(cell) === '') return [];
    const colour = typeof cell === 'object' ? cell.colour : undefined;
    return wrap(printable(`${name}: ${textOf(cell)}`), room - 2)
      .map((line, at) => (at === 0 ? line : `  ${line}`))
      .map((line) => (colour === undefined ? line : paint(line, colour, fitting)));
  };
  const rule = '-'.repeat(Math.min(room, narrowestLast));
  const records = rows.flatMap((row) => [rule, ...columns.flatMap(({ name }, at) => cellLines(name, row[at] ?? ''))]);
  return [...(title === null ? [] : wrap(printable(title), room)), ...records, rule];
}

/** The widths of the texts. If the table has to be narrower, the last column shrinks first, then the others; null = that is not enough. */
function widthsOf(rows: readonly (readonly string[])[], room: number | null): readonly number[] | null {
  const widths = naturalWidths(rows);
  if (room === null) return widths;
  const last = widths.length - 1;
  const leastLast = Math.min(widths[last] ?? 0, Math.max(narrowestLast, lengthOf(rows[0]?.[last] ?? '')));
  const withLast = (others: readonly number[]): readonly number[] =>
    others.map((it, at) => (at === last ? leastLast : it));
  const fitted = shrunk(shrunk(widths, withLast(widths), room), withLast(longestWords(rows)), room);
  return widthOf(fitted) <= room ? fitted : null;
}

/** Breaks lines between words, and within a word only if it is too long. */
function narrowed(rows: readonly (readonly string[])[], room: number): readonly number[] {
  const widths = naturalWidths(rows);
  const least = widths.map((width) => Math.min(width, narrowest));
  return shrunk(shrunk(widths, longestWords(rows), room), least, room);
}

/** Takes from the widest column until all fit, or each is as narrow as it may be. */
function shrunk(widths: readonly number[], least: readonly number[], room: number): readonly number[] {
  const left = [...widths];
  for (let excess = widthOf(widths) - room; excess > 0; excess -= 1) {
    const spare = left.map((width, at) => (width > (least[at] ?? 0) ? width : 0));
    const widest = spare.indexOf(Math.max(...spare));
    if (spare[widest] === 0) break;
    left[widest] = (left[widest] ?? 0) - 1;
  }
  return left;
}

/** The width of the whole table. */
function widthOf(widths: readonly number[]): number {
  return widths.reduce((sum, width) => sum + width + 3, 1);
}

function naturalWidths(rows: readonly (readonly string[])[]): readonly number[] {
  return (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => lengthOf(row[at] ?? ''))));
}

function longestWords(rows: readonly (readonly string[])[]): readonly number[] {
  return (rows[0] ?? []).map((_, at) =>
    Math.max(...rows.flatMap((row) => (row[at] ?? '').split(between)).map(lengthOf)),
  );
}

function withTitle(rule: string, title: string | null, { columns }: Fitting): readonly string[] {
  if (title === null) return [rule];
  const safe = `+ ${printable(title)} `;
  if (columns !== null && lengthOf(safe) > columns) return [...wrap(printable(title), columns), rule];
  return [safe + rule.slice(lengthOf(safe))];
}

function pad(text: string, width: number, align: Column['align']): string {
  const space = ' '.repeat(Math.max(0, width - lengthOf(text)));
  return align === 'left' ? text + space : space + text;
}

/** Breaks a text at spaces into lines of at most `width` characters; longer words are cut. */
export function wrap(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(between)) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (lengthOf(longer) <= width) {
      line = longer;
      continue;
    }
    if (line !== '') lines.push(line);
    const pieces = cut(word, width);
    lines.push(...pieces.slice(0, -1));
    line = pieces.at(-1) ?? '';
  }
  return [...lines, line];
}

function cut(word: string, width: number): readonly string[] {
  const pieces: string[] = [];
  let piece = '';
  for (const character of word) {
    if (piece !== '' && lengthOf(piece + character) > width) {
      pieces.push(piece);
      piece = '';
    }
    piece += character;
  }
  return [...pieces, piece];
}

/** A line for a person, broken where the terminal ends; what follows is indented as far as `mark` is wide. */
export function noteLines(mark: string, text: string, fitting: Fitting, colour?: Colour): readonly string[] {
  const width = fitting.columns === null ? Infinity : Math.max(narrowestLast, fitting.columns - lengthOf(mark));
  const painted = colour === undefined ? mark : paint(mark, colour, fitting);
  return wrap(printable(text), width).map((line, at) => (at === 0 ? painted : ' '.repeat(lengthOf(mark))) + line);
}

const doubleWidth = /[\u2e80-\ua4cf\uac00-\ud7a3\uff01-\uff60\p{Script=Han}\p{Emoji_Presentation}]/gu;

/** In the columns of a terminal. */
function lengthOf(text: string): number {
  return Array.from(text.replaceAll(/\p{Mn}/gu, '').replaceAll(doubleWidth, '..')).length;
}
