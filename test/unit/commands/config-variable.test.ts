import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { printedBy } from '../../../scripts/package/man-page.ts';
import { agentFileOf } from '../../../src/commands/arguments/default-file.ts';
import { runCommandLine } from '../../../src/commands/command-line.ts';

const folder = await mkdtemp(join(tmpdir(), 'variable-'));
afterAll(() => rm(folder, { recursive: true }));

async function fileWith(name: string, text: string): Promise<string> {
  await writeFile(join(folder, name), text);
  return join(folder, name);
}

/** Everything that the command prints or throws. */
async function slotkeeper(words: readonly string[], file: string): Promise<string> {
  const said: string[] = [];
  await runCommandLine(words, {
    out: (line) => void said.push(line),
    err: (line) => void said.push(line),
    columns: null,
    colour: false,
    env: { PATRONICTL_CONFIG_FILE: file },
    onHangup: () => undefined,
    stop: new AbortController().signal,
    readInput: () => Promise.resolve(''),
    confirm: null,
  }).catch((error: unknown) => said.push(String(error)));
  return said.join('\n');
}

const withoutFile = ['restore-slots', 'explain', 'settings', 'metrics', 'demo', 'completion'];
const required: Readonly<Record<string, readonly string[]>> = {
  policy: ['agent'],
  init: ['--yes'],
  flush: ['switchover'],
  upgrade: ['--to', '18'],
  'forget-member': ['node1'],
  subscriptions: ['host=/nonexistent'],
  'acknowledge-loss': ['1'],
  'recreate-slot': ['orders'],
  query: ['-c', 'select 1'],
  connect: ['--listen', '127.0.0.1:6432'],
  'demote-cluster': ['--host', '127.0.0.1'],
};
const commands = [...(await printedBy(['--help'], 200)).matchAll(/^ {2}slotkeeper ([a-z-]+)/gm)]
  .map(([, name = '']) => name)
  .filter((name) => !withoutFile.includes(name));

test('the list of commands is complete', () => {
  expect(commands).toEqual(expect.arrayContaining(['agent', 'doctor', 'plan', 'promote', 'status', 'connect']));
});

test.each(commands)('%s reads the file in PATRONICTL_CONFIG_FILE', async (command) => {
  const file = await fileWith('broken.yml', 'scope: [');
  expect(await slotkeeper([command, ...(required[command] ?? [])], file)).toContain(file);
});

test("the argument overrides this host's file, which overrides the variable unless it has no settings", async () => {
  const ofHost = await fileWith('host.yml', 'name: node1');
  const asInstalled = await fileWith('installed.yml', '# Run slotkeeper init.\n');
  const member = await fileWith('member.yml', '{scope: shop, name: node2}');
  const client = await fileWith('patronictl.yaml', '{scope: shop, consul: {host: localhost}}');
  const warnings: string[] = [];
  const chosen = (argument: string | undefined, variable: string, defaultFile: string) =>
    agentFileOf(
      argument,
      { env: { PATRONICTL_CONFIG_FILE: variable }, err: (line) => void warnings.push(line) },
      defaultFile,
    );
  expect(await chosen('given.yml', member, ofHost)).toBe('given.yml');
  expect(await chosen(undefined, client, ofHost)).toBe(ofHost);
  expect(await chosen(undefined, '', ofHost)).toBe(ofHost);
  expect(await chosen(undefined, member, asInstalled)).toBe(member);
  expect(await chosen(undefined, member, join(folder, 'absent.yml'))).toBe(member);
  expect(warnings).toEqual([]);
  expect(await chosen(undefined, member, ofHost)).toBe(ofHost);
  expect(warnings).toEqual([expect.stringContaining(`using ${ofHost}`)]);
  const unreachable = join(folder, 'loop.yml');
  await symlink(unreachable, unreachable);
  expect(await chosen(undefined, member, unreachable)).toBe(unreachable);
});

test("init --force does not replace Patroni's file because the variable names it", async () => {
  const text = '{scope: shop, name: a, consul: {}, bootstrap: {}, postgresql: {data_dir: /data}}';
  const file = await fileWith('patroni.yml', text);
  expect(await slotkeeper(['init', '--yes', '--force'], file)).toContain('name the file to write with -c');
  expect(await readFile(file, 'utf8')).toBe(text);
});
