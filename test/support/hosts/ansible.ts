import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { shellWord } from '../../../src/base/quote.ts';
import { CommandFailed, run } from '../../sandbox/run.ts';
import { builtDeb } from './deb.ts';
import { password } from './replication.ts';
import { longLease, type Site } from './site.ts';

export const ansibleFolder = fileURLToPath(new URL('../../../deploy/ansible', import.meta.url));

export interface Play {
  readonly output: string;
  readonly hasFailed: boolean;
  /** The number of changed tasks on each host. */
  readonly changed: readonly number[];
}

/** Runs the shipped playbook on the example inventory, with these variables over it. Throws if its output shows the password. */
export async function playRole(
  { sandbox, members }: Site,
  variables: Readonly<Record<string, unknown>> = {},
  ...options: readonly string[]
): Promise<Play> {
  const home = join(sandbox.folder, 'ansible');
  await mkdir(home, { recursive: true });
  // In place of ssh, whose last two arguments are the host and the command.
  const cases = await Promise.all(
    members.map(async ({ name, inside }) => {
      const words = (await inside('sh', '-c')).map(shellWord).join(' ');
      return `${name}) exec nsenter ${words} "$2" ;;`;
    }),
  );
  await writeFile(
    join(home, 'ssh'),
    `#!/bin/sh\nshift $(($# - 2))\ncase $1 in\n${cases.join('\n')}\nesac\nexit 255\n`,
    {
      mode: 0o755,
    },
  );
  const vault = {
    vault_rest_password: password,
    vault_superuser_password: password,
    vault_replication_password: password,
  };
  await writeFile(
    join(home, 'variables.json'),
    JSON.stringify({
      slotkeeper_package: builtDeb,
      slotkeeper_config: await exampleSettings(),
      ...vault,
      ...variables,
    }),
  );
  const env = {
    HOME: home,
    LC_ALL: 'C.UTF-8',
    ANSIBLE_NOCOLOR: '1',
    ANSIBLE_PIPELINING: '1',
    ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
    ANSIBLE_REMOTE_USER: 'root',
    ANSIBLE_SSH_ARGS: '',
    ANSIBLE_SSH_EXECUTABLE: join(home, 'ssh'),
    ANSIBLE_SSH_TRANSFER_METHOD: 'piped',
    ANSIBLE_SSH_USETTY: '0',
    ANSIBLE_TIMEOUT: '120',
  };
  const args = [
    'site.yml',
    '--inventory=inventory.example.yml',
    `--extra-vars=@${home}/variables.json`,
    '--diff',
    '-vvv',
  ];
  const { output, hasFailed } = await run('/usr/bin/ansible-playbook', [...args, ...options], {
    cwd: ansibleFolder,
    env,
    timeoutMs: 15 * 60_000,
  }).then(
    (output) => ({ output, hasFailed: false }),
    (error: unknown) => {
      if (error instanceof CommandFailed) return { output: error.output, hasFailed: true };
      throw error;
    },
  );
  const at = output.indexOf(password);
  if (at !== -1) throw new Error(`Ansible has shown the password:\n${output.slice(Math.max(0, at - 2_000), at + 200)}`);
  const changed = [...output.matchAll(/^\S+ +: ok=\d+ +changed=(\d+)/gm)].map(([, count]) => Number(count));
  return { output, hasFailed, changed };
}

/** The agent's settings in the example inventory, with a long lease. */
async function exampleSettings(): Promise<object> {
  const inventory = parse(await readFile(join(ansibleFolder, 'inventory.example.yml'), 'utf8')) as {
    readonly slotkeeper: { readonly vars: { readonly slotkeeper_config: object } };
  };
  return { ...inventory.slotkeeper.vars.slotkeeper_config, bootstrap: { dcs: longLease } };
}

/** The same for a play that has to succeed. */
export async function applyRole(...args: Parameters<typeof playRole>): Promise<Play> {
  const play = await playRole(...args);
  if (!play.hasFailed) return play;
  const at = play.output.search(/^(?:fatal|ERROR)/m);
  throw new Error(`the play has failed:\n${play.output.slice(Math.max(0, at - 500)).slice(0, 6_000)}`);
}
