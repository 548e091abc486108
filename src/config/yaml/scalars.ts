// Unquoted values as Patroni's parser reads them: YAML 1.1, except that `y`, `n` and `1e3` are strings.

const words: ReadonlyMap<string, boolean | null> = new Map([
  ...spellings(['true', 'yes', 'on'], true),
  ...spellings(['false', 'no', 'off'], false),
  ...spellings(['null', '~', ''], null),
]);

function spellings<T>(lowerCase: readonly string[], value: T): readonly (readonly [string, T])[] {
  return lowerCase
    .flatMap((word) => [word, word.toUpperCase(), word.charAt(0).toUpperCase() + word.slice(1)])
    .map((word) => [word, value]);
}

export type Scalar = string | number | boolean | null;

/** What JSON cannot hold exactly stays a string: dates, `.inf`, and integers beyond 2^53. */
export function typedScalar(source: string): Scalar {
  const word = words.get(source);
  return word === undefined ? (yamlNumber(source) ?? source) : word;
}

/** Has a type only where that loses nothing of the spelling, because a name or password may look like `0123` or `no`. */
export function writtenScalar(source: string): Scalar {
  const value = typedScalar(source);
  return value === null || String(value) === source.toLowerCase() ? value : source;
}

/** Undefined = not a number. */
function yamlNumber(source: string): number | undefined {
  if (/^(?:[+-]?\d[\d_]*\.|\.\d)[\d_]*(?:[eE][+-]\d+)?$/.test(source)) {
    const value = Number(source.replaceAll('_', ''));
    return Number.isFinite(value) ? value : undefined;
  }
  const value = magnitude(source.replace(/^[+-]/, ''));
  if (Number.isNaN(value) || value > Number.MAX_SAFE_INTEGER) return undefined;
  return source.startsWith('-') ? 0 - value : value;
}

function magnitude(unsigned: string): number {
  const digits = unsigned.replaceAll('_', '');
  if (/^0[0-7_]*$/.test(unsigned)) return Number.parseInt(digits, 8);
  if (/^(?:0x[\da-fA-F_]+|0b[01_]+|[1-9][\d_]*)$/.test(unsigned)) return Number(digits);
  const isBase60 = /^\d[\d_]*(?::[0-5]?\d)+(?:\.[\d_]*)?$/.test(unsigned) && /^[1-9]|\./.test(unsigned);
  return isBase60 ? digits.split(':').reduce((sum, part) => sum * 60 + Number(part), 0) : NaN;
}
