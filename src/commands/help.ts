import type { Ha } from '../domain/ha.ts';

/** The commands by purpose, in the order of `slotkeeper --help`. */
const groups: Readonly<Record<string, readonly string[]>> = {
  'Set up and run': ['init', 'doctor', 'agent', 'policy', 'demo'],
  'Inspect the cluster': ['status', 'list', 'topology', 'history', 'plan'],
  'Slots and their consumers': [
    'slots',
    'drill',
    'subscriptions',
    'recreate-slot',
    'acknowledge-loss',
    'backup-info',
    'restore-slots',
  ],
  'Change the primary': [
    'switchover',
    'failover',
    'demote',
    'promote',
    'rejoin',
    'ready',
    'promote-cluster',
    'demote-cluster',
  ],
  Configure: ['show-config', 'edit-config', 'reload'],
  Maintain: ['restart', 'reinit', 'upgrade', 'pause', 'resume', 'flush', 'forget-member', 'remove'],
  'Reach a server': ['dsn', 'query', 'connect'],
  Reference: ['explain', 'settings', 'metrics', 'completion'],
};

/** The description of a command that does not serve every mode. The mark comes first, so that wrapping cannot split it. */
export function onlyIn(modes: readonly Ha[], description: string): string {
  return `[${modes.join(', ')}] ${description}`;
}

/** Whether the command line asks for the list of commands. */
export function asksForOverview(words: readonly string[]): boolean {
  return words.length === 1 && ['--help', '-h', 'help'].includes(words[0] ?? '');
}

/** The help text of yargs, which has no groups of commands, with its one list of commands divided. */
export function withGroupedCommands(help: string): string {
  return help.replace(/^\S.*\n( {2}slotkeeper\b.*(?:\n.+)*)/m, (_section, list: string) => {
    const entries = list.split(/\n(?= {2}slotkeeper\b)/);
    const entryOf = (name: string): readonly string[] =>
      entries.filter((entry) => entry.startsWith(`  slotkeeper ${name} `));
    const sections = Object.entries(groups).map(([title, names]) => ({ title, lines: names.flatMap(entryOf) }));
    const others = entries.filter((entry) => !sections.some(({ lines }) => lines.includes(entry)));
    return [...sections, { title: 'Other commands', lines: others }]
      .filter(({ lines }) => lines.length > 0)
      .map(({ title, lines }) => [`${title}:`, ...lines].join('\n'))
      .join('\n\n');
  });
}
