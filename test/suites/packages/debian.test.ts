import { chmod, copyFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { programVersion } from '../../../src/commands/version.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { run } from '../../sandbox/run.ts';

const packages = fileURLToPath(new URL('../../../packages/', import.meta.url));
const minutes = 60_000;

/** A fresh installation of each release that packages are for, with its own PostgreSQL. Needs root and debootstrap. */
describe.each(['bookworm', 'trixie'])('on Debian %s', (release) => {
  let root = '';

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), `slotkeeper-${release}-`));
    await chmod(root, 0o755);
    const also = 'postgresql,libatomic1,libstdc++6,procps';
    await run('debootstrap', ['--variant=minbase', `--include=${also}`, release, root], { timeoutMs: 20 * minutes });
    await mkdir(join(root, 'packages'));
    for (const file of await readdir(packages)) await copyFile(join(packages, file), join(root, 'packages', file));
    await copyFile((await findConsul()).file, join(root, 'packages/consul'));
    await copyFile(fileURLToPath(new URL('host.sh', import.meta.url)), join(root, 'packages/host.sh'));
  }, 25 * minutes);
  afterAll(() => rm(root, { recursive: true, force: true }));

  const packed = async (end: string): Promise<string> => {
    const name = (await readdir(packages)).find((file) => file.includes(programVersion()) && file.endsWith(end));
    if (name === undefined) throw new Error(`packages/ has no *${end} of this version: npm run package`);
    return name;
  };

  /** Runs a command in that root. Its processes end with it, and its network has nobody else in it. */
  const inside = (command: readonly string[]): Promise<string> => {
    const enter = 'ip link set lo up && mount -t proc proc "$0/proc" && exec chroot "$0" "$@"';
    const apart = ['--fork', '--pid', '--kill-child', '--mount', '--net'];
    const env = { NODE_EXTRA_CA_CERTS: undefined, LC_ALL: 'C.UTF-8', HOME: '/root' };
    return run('unshare', [...apart, 'sh', '-c', enter, root, ...command], { env, timeoutMs: 5 * minutes });
  };

  /** The same package as an older version. */
  async function olderThan(name: string): Promise<string> {
    const tree = join(root, 'tmp/older');
    await run('dpkg-deb', ['--raw-extract', join(packages, name), tree]);
    const control = join(tree, 'DEBIAN/control');
    await writeFile(control, (await readFile(control, 'utf8')).replace(/^Version: .*$/m, 'Version: 0.0.1'));
    await run('dpkg-deb', ['--root-owner-group', '-Znone', '--build', tree, join(root, 'packages/older.deb')]);
    await rm(tree, { recursive: true });
    return 'older.deb';
  }

  test('the .deb: from nothing to a slot, an upgrade under a running server, and away again', async () => {
    const name = await packed('.deb');
    const files = [await olderThan(name), name, 'consul'].map((file) => `/packages/${file}`);
    const said = await inside(['sh', '/packages/host.sh', ...files]);
    expect(said).toContain('== done');
  });

  test('the .rpm is installed, starts, and is taken away again', async () => {
    const rpm = (...words: readonly string[]): Promise<string> =>
      run('rpm', ['--root', root, '--nodeps', '--noscripts', ...words]);
    await rpm('--install', join(packages, await packed('.rpm')));
    expect(await inside(['slotkeeper', '--version'])).toBe(`${programVersion()}\n`);
    await rpm('--erase', 'slotkeeper');
    await expect(inside(['slotkeeper', '--version'])).rejects.toThrow('exit code 127');
  });
});
