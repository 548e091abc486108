// What programs can rely on, as one line for each item. It is observed from outside, so it works for released versions too.

import process from 'node:process';
import type { ClusterOptions, SandboxAgent } from '../sandbox/cluster.ts';
import { run } from '../sandbox/run.ts';

/** The cluster whose routes, fields and metrics are recorded and compared. */
export const surfaceCluster: ClusterOptions = {
  scope: 'test',
  members: [
    { name: 'alpha', upstream: null },
    { name: 'beta', upstream: 'alpha' },
  ],
  major: 15,
  ha: 'manage',
  agentConfig: { log: { format: 'json' } },
  dynamicConfig: { slots: { orders: { type: 'logical', database: 'postgres', plugin: 'pgoutput' } } },
};

/** The commands of `program`, their options with their defaults, and its settings. */
export async function declaredSurface(program: string): Promise<readonly string[]> {
  const output = (...words: readonly string[]): Promise<string> => run(process.execPath, [program, ...words]);
  const lines: string[] = [];
  for (const [, command = ''] of (await output('--help')).matchAll(/^ {2}slotkeeper ([a-z-]+)/gm)) {
    lines.push(`command ${command}`);
    const [help = ''] = (await output(command, '--help')).split('\nExamples:');
    for (const [names] of help.matchAll(/(?<=^ {2,6})--?\w[\w-]*(?:, --?[\w-]+)*/gm))
      lines.push(...names.split(', ').map((name) => `option ${command} ${name}`));
    for (const entry of help.split(/^ {2,6}(?=--?\w)/m).slice(1)) {
      const fallback = /\[default:\s+(\[\]|[^\]]*)\]/.exec(entry)?.[1]?.replaceAll(/\s+/g, ' ');
      if (fallback !== undefined) lines.push(`default ${command} ${/--[\w-]+/.exec(entry)?.[0] ?? ''} ${fallback}`);
    }
  }
  const settings = JSON.parse(await output('settings', '--json')) as readonly { place: string; name: string }[];
  return [...lines, ...settings.map(({ place, name }) => `setting ${place} ${name}`)];
}

/** The fields that these commands print with `--json`. */
export async function commandFields(
  program: string,
  { configFile }: SandboxAgent,
  commands: readonly string[],
): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const command of commands) {
    const file = ['plan', 'doctor'].includes(command) ? [configFile] : ['--config', configFile];
    const printed = await run(process.execPath, [program, command, ...file, '--json']);
    lines.push(...fieldsOf(JSON.parse(printed)).map((field) => `json ${command} ${field}`));
  }
  return lines;
}

/** Those of the paths that exist, the fields of their answers, and the metrics. */
export async function restSurface({ restUrl }: SandboxAgent, paths: readonly string[]): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const path of paths) {
    const answer = await fetch(restUrl + path);
    const text = await answer.text();
    if (answer.status === 404) continue;
    const methods = answer.status === 405 ? (answer.headers.get('allow') ?? '').split(', ') : ['GET'];
    lines.push(...methods.map((method) => `route ${path} ${method}`));
    if (answer.ok && answer.headers.get('content-type')?.includes('json') === true)
      lines.push(...fieldsOf(JSON.parse(text)).map((field) => `rest ${path} ${field}`));
    lines.push(...[...text.matchAll(/^# TYPE (\w+ \w+)$/gm)].map(([, metric = '']) => `metric ${metric}`));
  }
  return lines;
}

/** The path of every field, such as `.members[].name`. */
function fieldsOf(value: unknown, path = ''): readonly string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, field]) => [`${path}.${name}`, ...fieldsOf(field, `${path}.${name}`)]);
}
