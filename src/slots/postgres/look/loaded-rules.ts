// PostgreSQL shows the rules in its files, never those in effect. They are the same if no file has changed since the last
// reload. `chmod` also counts as a change there, so the agent remembers the rules that it has once found to be in effect.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { LoadedHba } from '../../../domain/consumer-login.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { majorOf } from '../../../domain/version.ts';
import { type HbaRules, withQuotes } from '../../../postgres/conf/hba-rules.ts';
import { readBinaryFile } from '../../../postgres/sql/read-binary-file.ts';
import type { Ask } from '../actions/required-version.ts';
import { hbaFileRules, haveChangedSince } from '../sql/hba-file-rules.ts';

export interface FileRules extends HbaRules {
  readonly files: readonly string[];
  /** Of the rules alone, without comments or the values of options. */
  readonly hash: string;
}

/** `rules` null = they are not those in the files now, and only an earlier run of the agent has seen them. */
export type Loaded = LoadedHba & { readonly rules: HbaRules | null };

/** In a file that the agent may not read, no keyword counts as quoted. */
export async function rulesInFiles(ask: Ask, look: ServerLook, signal: AbortSignal): Promise<FileRules> {
  const rows = await ask(hbaFileRules(majorOf(look.versionNum)), signal);
  const files = [...new Set(rows.map(({ file }) => file))];
  const lines = new Map<string, readonly string[]>();
  for (const file of files) {
    const bytes =
      look.privileges.superuser && file !== ''
        ? await ask(readBinaryFile(file), signal)
        : await readFile(file).catch(() => '');
    lines.set(file, bytes.toString().split('\n'));
  }
  const rules = rows.flatMap(({ file, line, rule }) =>
    rule === null ? [] : withQuotes(rule, recordAt(lines.get(file) ?? [], line - 1)),
  );
  const hasErrors = rules.length < rows.length;
  const hash = createHash('sha256').update(JSON.stringify(rules)).digest('hex');
  return { rules, hasErrors, files, hash };
}

function recordAt(lines: readonly string[], first: number): string {
  let last = first;
  while (/\\\r?$/.test(lines[last] ?? '')) last += 1;
  return lines.slice(first, last + 1).join('\n');
}

/** The rules in effect; null = unknown. `known` may date from before the last reload. */
export async function loadedRules(
  ask: Ask,
  look: ServerLook,
  inFiles: FileRules,
  known: Loaded | null,
  signal: AbortSignal,
): Promise<Loaded | null> {
  const readAtWallMs = look.configReadAtWallMs ?? look.startedAtWallMs;
  // A session notices a reload late, so a new one can show an earlier time for the same reload.
  if (known !== null && known.readAtWallMs >= readAtWallMs)
    return known.hash === inFiles.hash ? { ...known, rules: inFiles } : known;
  if (inFiles.hasErrors) return null;
  // Only a superuser can see when a file has changed.
  if (look.privileges.superuser && (await ask(haveChangedSince(inFiles.files, readAtWallMs), signal))) return null;
  return { hash: inFiles.hash, readAtWallMs, rules: inFiles };
}
