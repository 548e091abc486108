// What the program says about itself, for man and for the shell.

import { runCommandLine } from '../../src/commands/command-line.ts';
import { processTerminal } from '../../src/commands/terminal/terminal.ts';

/** What yargs prints by itself when it gets these words. */
export async function printedBy(words: readonly string[], columns: number): Promise<string> {
  const { log } = console;
  const lines: string[] = [];
  console.log = (line: unknown) => void lines.push(String(line));
  try {
    await runCommandLine(words, { ...processTerminal(process, new AbortController().signal), columns });
    return lines.join('\n');
  } finally {
    console.log = log;
  }
}

/** Every command with its options. */
export async function manPage(version: string, summary: string): Promise<string> {
  const width = 72;
  const all = await printedBy(['--help'], width);
  const commands = [...new Set([...all.matchAll(/^ {2}slotkeeper ([a-z-]+)/gm)].map(([, name = '']) => name))];
  const pages: string[] = [];
  for (const name of commands) {
    const help = await printedBy([name, '--help'], width);
    pages.push(`.SH slotkeeper ${name}`, ...asItIs(help.replace(/^.*\n+/, '')));
  }
  return [
    `.TH SLOTKEEPER 1 "" "slotkeeper ${version}" "slotkeeper"`,
    ...['.SH NAME', `slotkeeper \\- ${summary}`],
    ...['.SH SYNOPSIS', '.B slotkeeper', '\\fIcommand\\fR [\\fIoptions\\fR]'],
    ...['.SH DESCRIPTION', ...asItIs(all.replace(/^.*\n+/, ''))],
    ...['.SH FILES', '.I /etc/slotkeeper/slotkeeper.yml', '.br', 'The configuration of the agent of this host.'],
    ...['.SH DOCUMENTS', '.I /usr/share/doc/slotkeeper'],
    ...pages,
    '',
  ].join('\n');
}

/** Lines that keep their breaks and spaces. */
function asItIs(text: string): readonly string[] {
  const lines = text
    .trimEnd()
    .split('\n')
    .map((line) =>
      line
        .replaceAll('\\', '\\e')
        .replaceAll('-', '\\-')
        .replace(/^(?=[.'])/, '\\&'),
    );
  return ['.nf', ...lines, '.fi'];
}

export function completionScript(): Promise<string> {
  return printedBy(['completion'], 80);
}
