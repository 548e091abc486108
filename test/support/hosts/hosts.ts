import { spawn } from 'node:child_process';
import { chmod, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../sandbox/cache.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import { run } from '../../sandbox/run.ts';
import { childrenOf, commandLineOf } from '../../sandbox/system.ts';
import { eventually } from '../eventually.ts';
import { makeControlGroup, removeControlGroup } from './control-group.ts';

const script = fileURLToPath(new URL('hosts.sh', import.meta.url));
const minutes = 60_000;

/** For `eventually`. Each question to a host starts processes there. */
export const patiently = { timeoutMs: 4 * minutes, intervalMs: 500 } as const;

/** What a command printed, both streams together, and how it ended. */
export interface Answer {
  readonly text: string;
  readonly code: number;
}

/** A host with systemd, on which somebody types as root. */
export interface Host {
  readonly name: string;
  /** Its /run/postgresql as seen from here, which is the only way to its server. */
  readonly socketFolder: string;
  /** The arguments with which `nsenter` runs a command there, until the host reboots. */
  readonly inside: (...command: readonly string[]) => Promise<readonly string[]>;
  /** Types a command into a shell at a terminal of 100 columns, and answers what it asks. Ends it after two minutes. */
  readonly type: (command: string, answers?: Answers) => Promise<Answer>;
  /** The same for what has to succeed: throws with what was printed. `input`: standard input. */
  readonly set: (command: string, input?: string | Buffer) => Promise<string>;
}

/** What is typed where the output ends with such words. */
export type Answers = readonly (readonly [question: RegExp, answer: string])[];

/** Debian 12 with systemd and these packages, as debootstrap makes it. Needs root. */
export function debianRoot(...packages: readonly string[]): Promise<string> {
  return cached(`debian-12-${packages.join('-')}`, async (folder) => {
    // debootstrap does not find what provides `logind`, which polkitd needs: libpam-systemd.
    const base = ['systemd', 'systemd-sysv', 'libpam-systemd', 'dbus', 'procps', 'iproute2', 'libatomic1'];
    const include = [...base, ...packages];
    await run('debootstrap', ['--variant=minbase', `--include=${include.join()}`, 'bookworm', folder], {
      timeoutMs: 20 * minutes,
    });
    await chmod(folder, 0o755);
  });
}

/** As `root`: the packages of this machine, which costs no installation. The hosts cannot change its files. */
export const thisMachine = '/';

/** Boots hosts with these names over that installation. They have a network of their own, and nobody else is in it. */
export async function bootHosts(sandbox: Sandbox, root: string, ...names: readonly string[]): Promise<readonly Host[]> {
  const folder = await sandbox.makeFolder('hosts');
  const group = await makeControlGroup();
  const lab = await sandbox.spawn({
    name: 'hosts',
    command: 'unshare',
    args: ['--fork', '--pid', '--kill-child', '--mount', '--net', '--ipc', script, root, folder, group, ...names],
    logFile: join(sandbox.folder, 'hosts.log'),
  });
  sandbox.atClose(async () => {
    await lab.kill();
    await eventually(() => removeControlGroup(group).then(() => true), { what: 'the hosts to end', ...patiently });
  });
  const hosts = names.map((name) => hostOf(name, join(folder, name), () => pidOf(lab.pid, name)));
  const ended = lab.exited.then(() => Promise.reject(new Error('hosts.sh has ended')));
  await Promise.race([Promise.all(hosts.map(untilBooted)), ended]).catch(async (error: unknown) => {
    throw new Error(`the hosts did not boot:\n${await lab.logTail()}`, { cause: error });
  });
  return hosts;
}

/** `how`: a command that ends the host's systemd. Resolves when the host has booted again. */
export async function reboot(host: Host, how = 'systemctl reboot'): Promise<void> {
  await host.set('touch /run/before-reboot');
  // The command may be killed before it returns.
  await host.set(how).catch(() => undefined);
  await eventually(() => host.set('test ! -e /run/before-reboot'), { what: `${host.name} to go down`, ...patiently });
  await untilBooted(host);
}

async function untilBooted({ name, set }: Host): Promise<void> {
  await eventually(async () => /^(?:running|degraded)/m.test(await set('systemctl is-system-running --wait || true')), {
    what: `${name} to boot`,
    ...patiently,
  });
}

/** Its systemd, as seen from here. */
async function pidOf(lab: number, name: string): Promise<number> {
  const [inner = 0] = await childrenOf(lab);
  for (const loop of await childrenOf(inner)) {
    const [boot] = await childrenOf(loop);
    if (boot === undefined || !(await commandLineOf(boot)).trim().endsWith(` ${name}`)) continue;
    const [first] = await childrenOf(boot);
    // Before it has become systemd, its root is still this machine's.
    if (first !== undefined && (await readFile(`/proc/${first}/comm`, 'utf8')) === 'systemd\n') return first;
  }
  throw new Error(`${name} does not run`);
}

function hostOf(name: string, socketFolder: string, find: () => Promise<number>): Host {
  const inside = async (...command: readonly string[]): Promise<readonly string[]> => {
    const pid = await find();
    const place = ['--mount', '--uts', '--ipc', '--net', '--pid', '--cgroup', `--root=/proc/${pid}/root`];
    const path = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
    const env = [
      'env',
      '-i',
      'HOME=/root',
      'SHELL=/bin/bash',
      'TERM=dumb',
      'LANG=C.UTF-8',
      'PAGER=cat',
      'EDITOR=true',
      path,
    ];
    return [`--target=${pid}`, ...place, `--wd=/proc/${pid}/root/root`, ...env, ...command];
  };
  return {
    name,
    socketFolder,
    inside,
    type: async (command, answers = []) => {
      const typed = `stty columns 100 rows 50 -echo; ${command}`;
      return talk(await inside('script', '--quiet', '--return', '--command', typed, '/dev/null'), { answers });
    },
    set: async (command, input = '') => {
      const { text, code } = await talk(await inside('bash', '-c', command), { input });
      if (code !== 0) throw new Error(`${name}: ${command}: exit code ${code}\n${text}`);
      return text;
    },
  };
}

/** `input` is all of the standard input; `answers` are written when they are asked for. */
function talk(
  words: readonly string[],
  { answers = [], input }: { readonly answers?: Answers; readonly input?: string | Buffer },
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const child = spawn('nsenter', words, { stdio: 'pipe', timeout: 2 * minutes, killSignal: 'SIGKILL' });
    let [text, answered] = ['', 0];
    const hear = (said: string): void => {
      text += said.replaceAll('\r', '');
      const reply = answers.find(([asked]) => asked.test(text.slice(answered)));
      if (reply === undefined) return;
      answered = text.length;
      child.stdin.write(`${reply[1]}\n`);
    };
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', hear);
    child.stdin.on('error', () => undefined);
    if (input !== undefined) child.stdin.end(input);
    child.once('error', reject);
    child.once('close', (code) => resolve({ text, code: code ?? 124 }));
  });
}
