import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { runCommandLine } from '../../../src/commands/command-line.ts';
import { sessionNodePrefix } from '../../../src/consul/policy.ts';

const folder = await mkdtemp(join(tmpdir(), 'policy-'));
afterAll(() => rm(folder, { recursive: true }));

async function policy(words: readonly string[], file = join(folder, 'unwritten.yml')) {
  const printed = { out: '', err: '' };
  await runCommandLine(['policy', ...words], {
    out: (line) => void (printed.out += `${line}\n`),
    err: (line) => void (printed.err += `${line}\n`),
    columns: null,
    colour: false,
    env: { PATRONICTL_CONFIG_FILE: file },
    onHangup: () => undefined,
    stop: new AbortController().signal,
    readInput: () => Promise.resolve(''),
    confirm: null,
  });
  return printed;
}

test('consul/policy.hcl is what the command prints before any file exists', async () => {
  const shipped = await readFile(new URL('../../../consul/policy.hcl', import.meta.url), 'utf8');
  expect(await policy(['agent', '--scope', 'demo'])).toEqual({ out: shipped, err: '' });
});

test("the agent's file gives the scope, the namespace and consul.checks; its token file need not exist", async () => {
  const file = join(folder, 'agent.yml');
  await writeFile(file, `{scope: shop, namespace: /pg/, consul: {token_file: ${folder}/none, checks: [serfHealth]}}`);
  const guessed = await policy(['agent'], file);
  expect(guessed.out).toContain('key_prefix "pg/shop/"');
  expect(guessed.out).toContain(`session "${hostname()}"`);
  expect(guessed.err).toContain('--node');
  const named = await policy(['--node', 'db1', '--node', 'db2', 'agent', '-c', file]);
  expect(named.out.match(/^session ".*"/gm)).toEqual(['session "db1"', 'session "db2"']);
  expect(named.err).toBe('');
});

test('readers may write nothing', async () => {
  const { out } = await policy(['reader', '--scope', 'shop']);
  expect(new Set(out.match(/policy = ".*"/g))).toEqual(new Set(['policy = "read"']));
});

test.each([
  [['writer', '--scope', 'shop'], /Choices: "agent", "reader"/],
  [['reader', '--scope', 'shop', '--node', 'db1'], /--node applies only/],
  [['agent', '--scope', 'a//b'], /could not determine the cluster/],
  [['agent'], /could not determine the cluster/],
])('%j is refused', async (words, message) => {
  await expect(policy(words)).rejects.toThrow(message);
});

test("no scope's session nodes lie below another scope's prefix", () => {
  const scopes = ['shop', 'shop-staging', 'shop_staging', 'shop:a', 'shop%3Aa', 'shop/a', 'shop.a'];
  for (const scope of scopes)
    expect(scopes.filter((other) => sessionNodePrefix(other).startsWith(sessionNodePrefix(scope)))).toEqual([scope]);
});
