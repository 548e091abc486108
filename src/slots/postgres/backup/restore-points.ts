import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { NewerFormatError } from '../../../domain/stored-format.ts';

/**
 * The name of a restore point is up to 63 bytes of text in the WAL: it is archived and replayed like everything else, and no consumer
 * ever sees it. A text that is longer goes into several, which are numbered: `slotkeeper:<mark>:<number>/<how many>:<part>`.
 */
const prefix = 'slotkeeper:';
const longestName = 63;
const pattern = /^slotkeeper:([0-9a-z]+):([0-9a-z]+)\/([0-9a-z]+):([A-Za-z0-9+/=]*)$/;

/** What three digits can number. With more parts, PostgreSQL refuses the names as too long. */
export const mostRestorePoints = 36 ** 3 - 1;

/** `mark` distinguishes the parts of one text from those of another. */
export function restorePointNames(text: string, mark: number): readonly string[] {
  const packed = deflateRawSync(text, { level: 9 }).toString('base64');
  // Three digits each for the number and how many: enough for thousands of slots.
  const room = longestName - `${prefix}${mark.toString(36)}:zzz/zzz:`.length;
  const count = Math.ceil(packed.length / room);
  return Array.from(
    { length: count },
    (_, at) =>
      `${prefix}${mark.toString(36)}:${at.toString(36)}/${count.toString(36)}:${packed.slice(at * room, (at + 1) * room)}`,
  );
}

/** The last complete text that `read` accepts, as `read` returns it. `names`: in the order of the WAL. */
export function lastText<T>(names: readonly string[], read: (text: string) => T): T | null {
  const texts = new Map<string, string[]>();
  const whole: string[] = [];
  for (const name of names) {
    const [, mark = '', number = '', count = '', part = ''] = pattern.exec(name) ?? [];
    if (mark === '') continue;
    const at = Number.parseInt(number, 36);
    const parts = at === 0 ? [] : (texts.get(mark) ?? []);
    texts.set(mark, parts);
    // A text whose parts are incomplete does not count.
    if (parts.length !== at) continue;
    parts.push(part);
    if (parts.length === Number.parseInt(count, 36)) whole.push(parts.join(''));
  }
  for (const packed of whole.reverse()) {
    try {
      return read(inflateRawSync(Buffer.from(packed, 'base64')).toString('utf8'));
    } catch (error) {
      // An earlier note would lack the slots that were created since.
      if (error instanceof NewerFormatError) throw error;
      // These are parts of two texts. The text before them is tried next.
    }
  }
  return null;
}
