import { expect, test } from 'vitest';
import { run } from '../../../sandbox/run.ts';
import { ansibleFolder } from '../../../support/hosts/ansible.ts';
import { builtDeb } from '../../../support/hosts/deb.ts';

const timeoutMs = 15 * 60_000;

test('lintian finds no error in the .deb', async () => {
  expect(await run('lintian', ['--allow-root', '--fail-on=error', builtDeb], { timeoutMs })).not.toMatch(/^E:/m);
});

test('the role passes ansible-lint', async () => {
  const options = { cwd: ansibleFolder, env: { LC_ALL: 'C.UTF-8' }, timeoutMs };
  expect(
    await run('ansible-lint', ['--offline', '--strict', '--profile=production', 'site.yml', 'roles'], options),
  ).toBe('');
});
