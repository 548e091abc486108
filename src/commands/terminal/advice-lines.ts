import { onlyCommandIn, piecesOf } from '../../base/advice.ts';
import { printable } from '../../base/printable.ts';
import type { Fitting } from './table.ts';

/** Advice on a terminal, after `mark`: a command is never broken, so that it can be copied, and a single one has no backticks. */
export function adviceLines(mark: string, advice: string, { columns }: Pick<Fitting, 'columns'>): readonly string[] {
  const command = onlyCommandIn(advice);
  if (command !== null) return [mark + printable(command)];
  const room = columns === null ? Infinity : columns - mark.length;
  const whole = piecesOf(advice).map(({ text, isTyped }) => (isTyped ? `\`${text.replaceAll(' ', '\u00a0')}\`` : text));
  const lines: string[] = [];
  let line = '';
  for (const word of whole.join('').split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (line === '' || longer.length <= room) {
      line = longer;
      continue;
    }
    lines.push(line);
    line = word;
  }
  const indent = ' '.repeat(mark.length);
  return [...lines, line].map((text, at) => (at === 0 ? mark : indent) + printable(text.replaceAll('\u00a0', ' ')));
}
