import { readFile } from 'node:fs/promises';
import { join, parse, resolve } from 'node:path';
import { shell } from '../../base/command.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import { isAccessDenied, isTokenUnknown } from '../../consul/failure.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { expectWriteAccess } from '../../consul/write-access.ts';
import { UsageError } from '../failure.ts';
import type { Ask, Terminal } from '../terminal/terminal.ts';
import { consulClient } from './host.ts';

/** The value of `--token-file` that stands for standard input. */
export const standardInput = '-';

const maxTokenBytes = 1_024;
const tokenForm = 'a Consul token is one line of printable ASCII characters without spaces';

/** Where `init` saves the token for that configuration file. Several clusters on a host can share the directory. */
export function tokenFileFor(configFile: string): string {
  const { dir, name } = parse(resolve(configFile));
  return join(dir, name === 'slotkeeper' ? 'consul.token' : `${name}.consul.token`);
}

export async function tokenFromInput(terminal: Terminal): Promise<string> {
  // Typed at a terminal, standard input would be echoed.
  const text = await (terminal.ask?.('Consul token: ', 'secret') ?? terminal.readInput(maxTokenBytes));
  if (!isToken(text.trim())) throw new UsageError(`--token-file -: ${tokenForm}`);
  return text.trim();
}

/** Null = there is no such file. */
export async function tokenIn(file: string | null): Promise<string | null> {
  return file === null ? null : ((await readFile(file, 'utf8').catch(() => null))?.trim() ?? null);
}

/** The cluster that a token is for. `scope`: null = not known yet. */
interface TokenUse {
  readonly namespace: string;
  readonly scope: string | null;
}

/** Whether Consul refuses writes to the cluster's keys with these settings. Other errors are left to the requests that follow. */
export async function isWriteDenied(consul: ConsulConfig, use: TokenUse, signal: AbortSignal): Promise<boolean> {
  const client = consulClient(consul);
  try {
    await expectWriteAccess(client, scopeKeys(use.namespace, use.scope ?? '').leader, signal);
    return false;
  } catch (error) {
    return isAccessDenied(error);
  } finally {
    client.close();
  }
}

/** Asks until Consul accepts the answer; its permissions can be tested only for a known scope. Null = none for now. */
export async function askForToken(
  consul: ConsulConfig,
  use: TokenUse,
  terminal: Terminal,
  ask: Ask,
): Promise<string | null> {
  for (const line of tokenInstructions(use)) terminal.out(line);
  const isRefused = use.scope === null ? isUnknown : isWriteDenied;
  for (;;) {
    const token = (await ask('Consul token (its SecretID, or Enter to add it later): ', 'secret')).trim();
    if (token === '') return null;
    if (!isToken(token)) terminal.err(`  ${tokenForm}`);
    else if (await isRefused({ ...consul, token }, use, terminal.stop))
      terminal.err("  Consul does not know this token, or does not let it write the cluster's keys");
    else return token;
  }
}

/** With `acl.enable_key_list_policy`, a recursive read is denied to a valid token too, but in other words. */
async function isUnknown(consul: ConsulConfig, { namespace }: TokenUse, signal: AbortSignal): Promise<boolean> {
  const client = consulClient(consul);
  return client
    .visibleKeys(scopeKeys(namespace, '').leader, signal)
    .then(() => false, isTokenUnknown)
    .finally(() => client.close());
}

/** How to create the agents' token. */
export function tokenInstructions({ namespace, scope }: TokenUse): readonly string[] {
  const name = scope ?? 'CLUSTER';
  // Policy names allow fewer characters than scopes.
  const policy = `slotkeeper-${name.replaceAll(/[^\w-]/g, '-')}`;
  const place = namespace === 'service' ? '' : shell` --namespace ${namespace}`.text;
  return [
    "Consul requires an ACL token. To create one for the cluster's agents, run with a management token:",
    `  ${shell`slotkeeper policy agent --scope ${name}`.text}${place} | ${shell`consul acl policy create -name ${policy} -rules -`.text}`,
    `  ${shell`consul acl token create -policy-name ${policy}`.text}`,
  ];
}

function isToken(text: string): boolean {
  return text.length <= maxTokenBytes && /^[!-~]+$/.test(text);
}
