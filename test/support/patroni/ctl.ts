import { spawn } from 'node:child_process';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { shellWord } from '../../../src/base/quote.ts';
import type { Step } from '../../../src/domain/hints/hint.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';
import type { Sandbox } from '../../sandbox/processes.ts';
import type { Patroni } from './fetch.ts';

/** Runs the command of a step in a shell that has Patroni's own patronictl. It confirms, picks the first candidate, and accepts every default. */
export async function typeWithPatronictl(
  sandbox: Sandbox,
  { python, modules }: Patroni,
  { agent }: SandboxMember,
  { command }: Step,
): Promise<void> {
  const folder = await mkdtemp(join(sandbox.folder, 'patronictl-'));
  const main = 'from patroni.ctl import ctl; ctl(prog_name="patronictl")';
  await writeFile(join(folder, 'patronictl'), `#!/bin/sh\nexec ${shellWord(python)} -c '${main}' "$@"\n`, {
    mode: 0o755,
  });
  const env = {
    PATH: `${folder}:${process.env['PATH'] ?? ''}`,
    PYTHONPATH: modules,
    PYTHONDONTWRITEBYTECODE: '1',
    PYTHONUNBUFFERED: '1',
    PATRONICTL_CONFIG_FILE: agent.configFile,
  };
  await new Promise<void>((resolve, reject) => {
    const child = spawn('sh', ['-c', `exec ${command ?? 'false'} 2>&1`], { env, timeout: 120_000 });
    let [said, answered] = ['', 0];
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      said += text;
      const asked = /\[([^\]]*)\]: $/.exec(said.slice(answered));
      if (asked === null) return;
      const candidate = /Candidate \['([^']+)'/.exec(said.slice(answered))?.[1] ?? '';
      answered = said.length;
      child.stdin.write(`${asked[1] === 'y/N' ? 'y' : candidate}\n`);
    });
    child.once('error', reject);
    child.once('close', (code) => {
      // patronictl exits with status 0 after a member has refused.
      if (code === 0 && !/^Failed|failed, details/m.test(said)) resolve();
      else reject(new Error(`${command ?? ''} failed (${code ?? 'a signal'}):\n${said}`));
    });
  });
}
