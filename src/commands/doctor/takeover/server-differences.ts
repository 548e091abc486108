import { diffArrays } from 'diff';
import { hidden, redact, redactSetting } from '../../../base/redact.ts';
import type { ConfPreview } from '../../../manage/postgres/data/conf-preview.ts';
import { settingsOf } from '../../../postgres/connection/conninfo.ts';
import { difference, type Difference } from './difference.ts';

/** The differences in PostgreSQL's settings and authentication files. */
export function serverDifferences({ settings, rules }: Pick<ConfPreview, 'settings' | 'rules'>): readonly Difference[] {
  return [...settings.flatMap(settingDifferences), ...rules.flatMap(ruleDifferences)];
}

function settingDifferences({ name, from, to, needsRestart }: ConfPreview['settings'][number]): readonly Difference[] {
  const changes =
    name === 'primary_conninfo'
      ? conninfoDifferences(name, from ?? '', to ?? '')
      : [difference('setting', name, shown(name, from), shown(name, to))];
  return changes.map((change) => ({ ...change, needsRestart }));
}

function shown(name: string, value: string | null): string | null {
  return value === null ? null : redactSetting(name, value);
}

function conninfoDifferences(name: string, from: string, to: string): readonly Difference[] {
  const [before, after] = [settingsOf(from), settingsOf(to)];
  if (before === undefined || after === undefined) return [difference('setting', name, hidden, hidden)];
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((word) => before.get(word) !== after.get(word))
    .sort()
    .map((word) =>
      difference('setting', name, shown(word, before.get(word) ?? null), shown(word, after.get(word) ?? null), word),
    );
}

/** The first matching rule applies, so a rule that moves is a difference, too. */
function ruleDifferences({ name, from, to }: ConfPreview['rules'][number]): readonly Difference[] {
  return diffArrays(rulesIn(from), rulesIn(to)).flatMap(({ added, removed, value }) =>
    (added || removed ? value : [])
      .map((rule) => redact(rule))
      .map((rule) => difference('authentication', name, removed ? rule : null, added ? rule : null, 'rule')),
  );
}

/** Without comments and blank lines, and with single spaces between the fields. */
function rulesIn(lines: readonly string[]): string[] {
  return lines
    .map((line) => (line.match(/(?:"[^"]*"|[^\s#])+|#.*/g) ?? []).filter((field) => !field.startsWith('#')).join(' '))
    .filter((rule) => rule !== '');
}
