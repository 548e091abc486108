import { spawn } from 'node:child_process';
import { mkdtemp, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { isCommand, piecesOf } from '../../src/base/advice.ts';
import { type Step, textOf, type Advice } from '../../src/domain/hints/hint.ts';
import { slotkeeperScript, type SandboxMember } from '../sandbox/cluster.ts';
import { findConsul } from '../sandbox/locate.ts';
import type { Sandbox } from '../sandbox/processes.ts';
import { run } from '../sandbox/run.ts';

const sql = /^(?:ALTER|COMMIT|GRANT|ROLLBACK|SELECT) /;

/** The commands in what mends something, in their order. */
export function commandsIn(fix: Advice): readonly string[] {
  return piecesOf(textOf(fix))
    .filter(isCommand)
    .map(({ text }) => text);
}

/** Types a command as it stands, on the host of that member: SQL after `psql -c`, anything else at the prompt of a shell. */
export async function typeOn(
  sandbox: Sandbox,
  { server, agent, consul }: SandboxMember,
  command: string,
  { user, database }: Pick<Step, 'user' | 'database'> = {
    user: sql.test(command) ? 'superuser' : 'any',
    database: null,
  },
): Promise<void> {
  if (user === 'superuser') {
    await run(join(server.binDir, 'psql'), ['-X', '-c', command, server.connUrl(database ?? 'postgres')]);
    return;
  }
  const folder = await mkdtemp(join(sandbox.folder, 'typed-'));
  const [node, script] = [process.execPath, slotkeeperScript()];
  await writeFile(join(folder, 'slotkeeper'), `#!/bin/sh\nexec '${node}' '${script}' "$@"\n`, { mode: 0o755 });
  await symlink((await findConsul()).file, join(folder, 'consul'));
  const path = `${folder}:${process.env['PATH'] ?? ''}`;
  // A clever terminal is moved about in after each question.
  const env = {
    ...process.env,
    TERM: 'dumb',
    PATH: path,
    PATRONICTL_CONFIG_FILE: agent.configFile,
    CONSUL_HTTP_ADDR: consul.url,
  };
  await atTerminal(command, env);
}

/** Takes what is proposed, and says yes to whatever else is asked. */
function atTerminal(command: string, env: NodeJS.ProcessEnv): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], { env, timeout: 60_000 });
    let [said, answered] = ['', 0];
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      said += text;
      const asked = /(?:\[y\/N\]|\]:) ?$/.exec(said.slice(answered));
      if (asked === null) return;
      answered = said.length;
      child.stdin.write(asked[0].startsWith('[') ? 'y\n' : '\n');
    });
    child.once('error', reject);
    child.once('close', (code) => {
      // `script` exits with status 0 after the signal that ends a command at the time limit.
      if (child.killed) reject(new Error(`${command} did not end in time:\n${said}`));
      else if (code === 0) resolve();
      else reject(new Error(`${command} ended with ${code ?? 'a signal'}:\n${said}`));
    });
  });
}
