import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { freePort } from '../sandbox/ports.ts';

const execute = promisify(execFile);
const mountIsAllowed = await execute('unshare', ['--mount', 'true']).then(
  () => true,
  () => false,
);

/** The scope comes from the running agent's environment. Neither Consul nor the server runs. */
const validFile = `name: alpha
consul: {host: '127.0.0.1:${await freePort()}'}
postgresql: {data_dir: /srv/data, listen: '127.0.0.1:${await freePort()}'}
`;

/**
 * What the package's hook prints after an upgrade to `program`, while an agent runs with the text `file`. Its `systemctl` only
 * names that process, or prints its arguments.
 */
async function upgradeTo(program: string, file = validFile): Promise<string> {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-hook-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const hook = join(home, 'service-hook');
  for (const name of ['service-hook', 'validate-running.js'])
    await copyFile(join(import.meta.dirname, '../../scripts/package', name), join(home, name));
  await symlink(process.execPath, join(home, 'node'));
  await mkdir(join(home, 'dist'));
  await writeFile(join(home, 'package.json'), '{"type": "module"}');
  await writeFile(
    join(home, 'dist', 'bundle.js'),
    `export const loadBundle = () => ({ loadAgent: () => ${program} });`,
  );
  const bin = join(home, 'dist', 'bin.js');
  await writeFile(bin, 'console.log("running"); process.stdin.resume();');
  await writeFile(join(home, 'own.yml'), file);
  const running = spawn(process.execPath, [bin, 'agent', 'own.yml'], {
    cwd: home,
    env: { PATRONI_SCOPE: 'shop', PATRONI_RESTAPI_LISTEN: `127.0.0.1:${await freePort()}` },
  });
  onTestFinished(() => void running.kill());
  await once(running.stdout, 'data');
  await rm(bin);
  await symlink(slotkeeperScript(), bin);
  const systemctl = `#!/bin/sh\nif [ "$1" = show ]; then echo ${running.pid}; else echo "$@"; fi\n`;
  await writeFile(join(home, 'systemctl'), systemctl, { mode: 0o755 });
  const script = 'mount -t tmpfs run /run && mkdir -p /run/systemd/system && sh "$0" upgraded 2>&1; true';
  const env = { PATH: `${home}:${process.env['PATH'] ?? ''}` };
  return (await execute('unshare', ['--mount', 'sh', '-c', script, hook], { env })).stdout;
}

test.runIf(mountIsAllowed)('an upgrade replaces the running agent only once the new program has loaded', async () => {
  expect(await upgradeTo('console.log("loaded")')).toMatch(/loaded\n.*SIGUSR2/);
  const broken = await upgradeTo('import("./missing.js")');
  expect(broken).toContain('the running agent was not replaced');
  expect(broken).not.toContain('SIGUSR2');
});

test.runIf(mountIsAllowed).each([
  [`${validFile}tags: 7`, 'tags (line 4)'],
  [validFile.replace('{host', '{scheme: https, cacert: absent.crt, host'), 'absent.crt'],
  [validFile.replace('{host', '{token_file: absent.token, host'), 'absent.token'],
  [`${validFile}ha: manage`, 'no running agent manages /srv/data'],
  [`${validFile}restapi: {certfile: absent.pem}`, 'absent.pem'],
])('an upgrade leaves the running agent alone if the new one could not take over with %j', async (file, named) => {
  const printed = await upgradeTo('null', file);
  expect(printed).toContain(named);
  expect(printed).toContain('the running agent was not replaced');
  expect(printed).not.toContain('SIGUSR2');
});

test.runIf(mountIsAllowed)("a removal warns about a standby's slots", async () => {
  const hook = join(import.meta.dirname, '../../scripts/package/service-hook');
  const data = '/var/lib/pgsql/18/data';
  const removedWith = async (files: string): Promise<string> => {
    const empty = 'for folder in /run /etc /var/lib; do mount -t tmpfs empty $folder || exit; done';
    const script = `${empty}; mkdir -p ${data}/pg_replslot && cd ${data} && touch ${files} && sh "$0" removing 2>&1`;
    return (await execute('unshare', ['--mount', 'sh', '-c', script, hook])).stdout;
  };
  expect(await removedWith('slotkeeper.state.json standby.signal pg_replslot/orders')).toContain(
    `if ${data} is a standby`,
  );
  expect(await removedWith('slotkeeper.state.json standby.signal')).toBe('');
  expect(await removedWith('slotkeeper.state.json pg_replslot/orders')).toBe('');
});
