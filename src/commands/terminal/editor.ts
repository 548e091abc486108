import { spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { shell } from '../../base/command.ts';
import { ConfigurationError, problemLines } from '../failure.ts';
import type { Terminal } from './terminal.ts';

/**
 * Lets a person edit a text in the program that EDITOR (or VISUAL) names, `vi` otherwise, and hands it to `use`; null = it was left
 * as it was, or emptied. What `use` refuses with a ConfigurationError is opened again, with the mistakes on top. Throws what
 * `use` throws, and when the editor fails: then the person's text is kept in a file, which is named.
 */
export async function editText<T>(
  text: string,
  terminal: Terminal,
  use: (edited: string) => Promise<T>,
): Promise<T | null> {
  const folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
  const file = join(folder, 'config.yaml');
  const write = (content: string) => writeFile(file, `${content}\n`, { mode: 0o600 });
  const original = text.trimEnd();
  let latest = original;
  let isKept = false;
  try {
    for (let refused: ConfigurationError | null = null; ;) {
      await write(refused === null ? latest : `${commentsOn(refused)}\n${latest}`);
      await run(terminal, file);
      const edited = withoutComments(await readFile(file, 'utf8'));
      if (edited === latest || isEmpty(edited)) {
        if (refused === null) return null;
        throw refused;
      }
      latest = edited;
      try {
        return await use(edited);
      } catch (error) {
        // If a script is the editor, it would make the same mistake for ever.
        if (!(error instanceof ConfigurationError) || terminal.confirm === null) throw error;
        refused = error;
      }
    }
  } catch (error) {
    isKept = latest !== original;
    if (isKept) {
      await write(latest);
      terminal.err(`Your changes were saved. To apply them: ${shell`slotkeeper edit-config --replace ${file}`.text}`);
    }
    throw error;
  } finally {
    if (!isKept) await rm(folder, { recursive: true, force: true });
  }
}

/** Distinguishes our comments from those of the person. */
const mark = '#! ';

function commentsOn({ message, problems }: ConfigurationError): string {
  const lines = [
    ...[message, ...problemLines(problems)].flatMap((line) => line.split('\n')),
    'Correct the text, or leave it unchanged to cancel. Line numbers start after this comment.',
  ];
  return lines.map((line) => mark + line).join('\n');
}

function withoutComments(text: string): string {
  const lines = text.split('\n').filter((line) => !line.startsWith(mark));
  return lines.join('\n').trimEnd();
}

function isEmpty(text: string): boolean {
  return text.split('\n').every((line) => /^\s*(?:#|$)/.test(line));
}

async function run({ env }: Terminal, file: string): Promise<void> {
  const editor = [env['EDITOR'], env['VISUAL']].find((it) => it !== undefined && it !== '') ?? 'vi';
  // Ctrl-C is a key of the editor while it is open, and does not end the command.
  const listeners = process.listeners('SIGINT');
  const ignore = (): void => undefined;
  process.on('SIGINT', ignore);
  for (const listener of listeners) process.off('SIGINT', listener);
  try {
    await new Promise<void>((resolve, reject) => {
      // EDITOR may hold arguments (`code --wait`), so the shell splits it; the file name stays out of the shell's reach.
      const child = spawn('/bin/sh', ['-c', `${editor} "$1"`, 'sh', file], { stdio: 'inherit' });
      child.on('error', (cause) => reject(new Error('the editor could not be started', { cause })));
      child.on('exit', (code) => {
        if (code === 0) resolve();
        else reject(new Error(`the editor "${editor}" failed; set EDITOR, or use --set, --apply or --replace`));
      });
    });
  } finally {
    for (const listener of listeners) process.on('SIGINT', listener);
    process.off('SIGINT', ignore);
  }
}
