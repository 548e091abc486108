import { readFile } from 'node:fs/promises';
import { parse, stringify } from 'yaml';
import { writeOwned } from '../sandbox/base-backup.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';

/** A member's configuration file, as far as tests change it. */
export interface MemberFile {
  ha?: string;
  tags?: Record<string, unknown>;
  readonly consul: Record<string, unknown>;
  readonly restapi: Record<string, unknown>;
  readonly postgresql: Record<string, unknown> & { readonly authentication: Record<string, unknown> };
}

/** As an operator does with an editor. */
export async function editFile({ agent }: SandboxMember, edit: (file: MemberFile) => void): Promise<void> {
  const file = parse(await readFile(agent.configFile, 'utf8')) as MemberFile;
  edit(file);
  await writeOwned(agent.configFile, stringify(file));
}
