import { execFile } from 'node:child_process';
import { readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Sandbox } from '../../sandbox/processes.ts';

let sandbox: Sandbox;
beforeAll(async () => {
  sandbox = await Sandbox.open();
});
afterAll(() => sandbox.close());

const textOf = (dir: string): Promise<string> => readFile(join(sandbox.folder, dir, 'patroni.log'), 'utf8');

/** Runs `script` with the built logger, whose transport needs a thread. Resolves to standard output. */
async function logging(dir: string, script: string): Promise<string> {
  const program = `import { openLog } from '${new URL('../../../dist/report/log/log.js', import.meta.url).href}';
    const to = (dir) => ({ level: 'info', format: 'plain', files: { dir, count: 4, sizeBytes: 1e6, mode: null } });
    let waiting;
    const write = (line) => { process.stdout.write(line); if (line.includes('last')) clearTimeout(waiting); };
    const { logger, adopt } = openLog({ ...to('${dir}'), destination: { write } });
    ${script}`;
  const args = ['--input-type=module', '-e', program];
  return (await promisify(execFile)(process.execPath, args, { cwd: sandbox.folder, timeout: 90_000 })).stdout;
}

test('the transport follows a reload, and writes everything before the process ends', async () => {
  expect(await logging('a', `logger.info('größe'); adopt(to('b')); logger.info('last');`)).toBe('');
  expect(await textOf('a')).toMatch(/^.{23} INFO: größe\n$/);
  expect(await textOf('b')).toMatch(/^.{23} INFO: last\n$/);
});

test('the transport returns lines that it cannot write', async () => {
  await symlink('/dev/full', join(sandbox.folder, 'patroni.log'));
  const output = await logging('.', `waiting = setTimeout(() => {}, 60_000); logger.info('last');`);
  expect(output).toMatch(/WARNING: Cannot write to log.dir.*\n.*INFO: last\n$/);
});
