import { markdownTable } from '../../report/markdown-table.ts';
import { settingsOfCluster, settingsOfFile, type Setting } from '../../config/settings.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { left, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface SettingsOptions {
  /** Only settings whose name holds this. */
  readonly name: string;
  readonly json: boolean;
  readonly markdown: boolean;
}

interface Part {
  readonly title: string;
  readonly settings: readonly Setting[];
}

/** In the order in which a newcomer needs them. */
function settingTables(): readonly Part[] {
  const ofFile = settingsOfFile();
  const ofCluster = settingsOfCluster();
  const leading = (all: readonly Setting[]): readonly Setting[] => all.filter(({ isForLeading }) => isForLeading);
  const any = (all: readonly Setting[]): readonly Setting[] => all.filter(({ isForLeading }) => !isForLeading);
  return [
    { title: "The agent's file", settings: any(ofFile) },
    { title: "The agent's file, only with ha: manage", settings: leading(ofFile) },
    { title: 'The cluster configuration (slotkeeper edit-config)', settings: any(ofCluster) },
    { title: 'The cluster configuration, only with ha: manage', settings: leading(ofCluster) },
  ];
}

/** `slotkeeper settings`: what the agent's file and the cluster configuration may hold. */
export function settings({ name, json, markdown }: SettingsOptions, terminal: Terminal): ExitCode {
  const parts = settingTables()
    .map((part) => ({ ...part, settings: part.settings.filter((setting) => setting.name.includes(name)) }))
    .filter((part) => part.settings.length > 0);
  if (parts.length === 0) {
    terminal.err(`slotkeeper: no setting has "${name}" in its name`);
    return exitCodes.failure;
  }
  if (json || markdown) {
    const rows = parts.flatMap((part) => part.settings.map(jsonRow));
    terminal.out(json ? JSON.stringify(rows, null, 2) : settingsDocument(parts).trimEnd());
    return exitCodes.ok;
  }
  for (const part of parts) {
    for (const line of [...plainTable(part, terminal), '']) terminal.out(line);
  }
  return exitCodes.ok;
}

function jsonRow({
  place,
  name,
  fallback,
  allowed,
  says,
  isForLeading,
  isSecret,
  needsRestart,
  variable,
}: Setting): object {
  return {
    ...{ place, name, default: fallback, allowed, meaning: says, only_with: isForLeading ? 'ha: manage' : null },
    ...{ secret: isSecret, needs_restart: needsRestart, environment: variable },
  };
}

function plainTable({ title, settings }: Part, terminal: Terminal): readonly string[] {
  const columns = ['Setting', 'Default', 'Meaning'].map(left);
  const rows = settings.map(({ name, fallback, says, allowed }) =>
    [name, String(fallback ?? 'none'), `${says} (${allowed})`].map((cell) => cell.replaceAll('`', '')),
  );
  return tableLines({ title, columns, rows }, terminal);
}

/** The same as a document. */
export function settingsDocument(parts: readonly Part[] = settingTables()): string {
  const tables = parts.flatMap(({ title, settings: part }) => {
    const rows = part.map(({ name, fallback, says, allowed }) => {
      const words = String(fallback ?? 'none');
      const value = fallback === null || /[` ]/.test(words) ? words : `\`${words}\``;
      return [`\`${name}\``, value, says, allowed];
    });
    return [`## ${title}`, '', ...markdownTable(['setting', 'default', 'meaning', 'allowed'], rows), ''];
  });
  return [
    '# Settings',
    '',
    'Made from what the agent reads them with: `slotkeeper settings --markdown > src/config/SETTINGS.md`.',
    '',
    ...tables,
  ].join('\n');
}
