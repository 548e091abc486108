// Beside Patroni, only its `pre_promote` can block writes until the WAL is skipped. Without that hook, a consumer that was ahead
// of the promoted standby misses the first commits on it, although its slot was ready.

import { stat } from 'node:fs/promises';
import { basename, isAbsolute, resolve } from 'node:path';
import { inProse, shell, typed } from '../../base/command.ts';
import { isTaggedOut } from '../../cluster/candidates.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { readDocument } from '../../config/document.ts';
import { valueAt } from '../../config/field.ts';
import { readBounded, readSources } from '../../config/source.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import { argumentsOf, processesNamed, workingDirectoryOf } from '../../process/process-table.ts';
import { isSameFile } from '../../process/same-file.ts';
import { patroniKeys } from './beside-patroni.ts';
import type { Finding } from './checkup.ts';
import type { Skip } from './skipped.ts';

const subject = 'pre_promote';

interface PatroniFile {
  readonly path: string;
  readonly settings: unknown;
}

/** Whether this host's Patroni calls `slotkeeper promote --prepare`. `agentFile`: the file that `config` was read from. */
export async function patroniHookFindings(
  config: AgentConfig,
  agentFile: string,
  signal: AbortSignal,
  skip: Skip,
): Promise<readonly Finding[]> {
  if (config.ha !== 'beside' || isTaggedOut(config.tags)) return [];
  const call = shell`slotkeeper promote --prepare ${resolve(agentFile)} || true`;
  const setHook = `set postgresql.pre_promote to ${typed(shell`sh -c ${call.text}`)}`;
  const file = await patroniFileOf(config, agentFile);
  if (file === null) {
    const why = "Patroni's file was not found, so it is unknown whether a consumer that is ahead misses changes";
    skip({ subject, why, fix: `run \`slotkeeper doctor\` with Patroni's file; there, ${setHook}` });
    return [];
  }
  const cluster = parseConfigDocument((await patroniKeys(config, signal))?.configText ?? null);
  const hook = hookIn(file.settings) ?? hookIn(cluster) ?? '';
  const finding = { member: config.name, subject };
  if (await prepares(hook))
    return [{ ...finding, state: 'ok', found: 'it calls slotkeeper promote --prepare', fix: null }];
  // The present hook may fence the former primary, and may contain a password. It is neither replaced nor shown.
  const change =
    hook === ''
      ? `${setHook} in ${inProse(file.path)}`
      : `make postgresql.pre_promote a script that runs the present command, exits if that fails, and ends with ${typed(call)}`;
  const found =
    'Patroni does not call slotkeeper promote --prepare, so a consumer that is ahead of this server misses changes after its promotion';
  return [{ ...finding, state: 'warning', found, fix: `${change}, and reload Patroni` }];
}

/** Null = not set. An empty one in Patroni's file overrides that of the cluster configuration. */
function hookIn(settings: unknown): string | null {
  const hook = valueAt(settings, ['postgresql', 'pre_promote']);
  return typeof hook === 'string' ? hook : null;
}

/** Whether the command, or a script that it names, has the call. */
async function prepares(hook: string): Promise<boolean> {
  const paths = hook.split(/[\s'";&|]+/).filter((word) => isAbsolute(word) && !/\.ya?ml$/.test(word));
  const scripts = await Promise.all(paths.map((path) => scriptAt(path).catch(() => '')));
  return [hook, ...scripts].some((text) => /^[^#\n]*\bpromote\b[^#\n]*--prepare\b/m.test(text));
}

async function scriptAt(path: string): Promise<string> {
  if (!(await stat(path)).isFile()) return '';
  const text = await readBounded(path);
  return text.includes('\0') ? '' : text;
}

/** The file of the Patroni that runs for this data directory, or else the agent's, if Patroni could run with it. Null = unknown. */
async function patroniFileOf({ postgresql, patroni }: AgentConfig, agentFile: string): Promise<PatroniFile | null> {
  for (const { pid } of processesNamed(/^(patroni|python)/)) {
    const path = fileArgumentOf(pid);
    const file = path === null ? null : await readPatroniFile(path);
    const dataDir = valueAt(file?.settings, ['postgresql', 'data_dir']);
    if (typeof dataDir !== 'string') continue;
    const served = resolve(workingDirectoryOf(pid) ?? '/', dataDir);
    if (await isSameFile(served, postgresql.dataDir).catch(() => false)) return file;
  }
  return patroni.isUsable ? readPatroniFile(resolve(agentFile)) : null;
}

/** Null = the process is no Patroni, or names no file. */
function fileArgumentOf(pid: number): string | null {
  const words = argumentsOf(pid);
  const program = words.findIndex((word) => /^patroni(\.py)?$/.test(basename(word)));
  const path = program === -1 ? undefined : words.slice(program + 1).find((word) => !word.startsWith('-'));
  return path === undefined ? null : resolve(workingDirectoryOf(pid) ?? '/', path);
}

async function readPatroniFile(path: string): Promise<PatroniFile | null> {
  // A pipe, such as the process's standard input, would not end.
  const kind = await stat(path).catch(() => null);
  if (kind === null || !(kind.isFile() || kind.isDirectory())) return null;
  const sources = await readSources(path);
  const document = 'problems' in sources ? sources : readDocument(sources, {}, []);
  return 'problems' in document ? null : { path, settings: document.written };
}
