import { readFile, writeFile } from 'node:fs/promises';
import { parseDocument } from 'yaml';
import type { SandboxMember } from '../sandbox/cluster.ts';

/** Changes the agent's file. The keys are paths such as `postgresql.bin_dir`. */
export async function configure({ agent }: SandboxMember, settings: Readonly<Record<string, unknown>>): Promise<void> {
  const file = parseDocument(await readFile(agent.configFile, 'utf8'));
  for (const [path, value] of Object.entries(settings)) file.setIn(path.split('.'), value);
  await writeFile(agent.configFile, file.toString());
}

export const post = ({ agent }: SandboxMember, path: string, body: object): Promise<Response> =>
  fetch(agent.restUrl + path, { method: 'POST', body: JSON.stringify(body) });
