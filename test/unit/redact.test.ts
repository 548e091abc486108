import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { redactOutput, redactSettings } from '../../src/base/redact.ts';
import { decodeAgentConfig } from '../../src/config/agent.ts';
import { runbookDocument } from '../../src/report/manual/runbook.ts';
import { assertProperty } from '../support/property.ts';

test('a JSON document keeps its structure, whatever its strings contain', async () => {
  const parts = ['password=', 'radiussecrets=', 'a://', '@', "'", '"', '\\', ' ', ',', '}', 'x', '\n', '"token":'];
  const text = fc.array(fc.constantFrom(...parts), { maxLength: 8 }).map((some) => some.join(''));
  await assertProperty(
    fc.property(text, text, fc.constantFrom(0, 2), (a, b, indent) => {
      const document = JSON.stringify({ a, list: [b, a], api_token: 'ready' }, null, indent);
      const string = expect.any(String) as unknown;
      expect(JSON.parse(redactOutput(document))).toEqual({ a: string, list: [string, string], api_token: 'ready' });
    }),
    'always',
    { numRuns: 3_000 },
  );
});

test('the manual contains nothing that is taken for a secret', () => {
  for (const text of [runbookDocument(), 'Basic authentication for changes']) expect(redactOutput(text)).toBe(text);
});

test('a slot whose name ends like that of a secret keeps its hint', () => {
  const hint = 'slotkeeper edit-config --set slots.auth_token=null';
  expect(redactOutput(`${hint} --set consul.token=HUSH`)).toBe(`${hint} --set consul.token=***`);
});

test('settings that can hold a secret in any form are hidden whole', () => {
  const shown = { work_mem: '4MB', password_encryption: 'md5', 'pg_stat_statements.max': '100', restore_command: '' };
  const secret = { archive_command: 'push x', 'app.signing': 'x', on_start: 'x', 'repo1-s3-key': 'x', token: 1 };
  expect(redactSettings({ parameters: { ...shown, ...secret } })).toEqual({
    parameters: { ...shown, ...Object.fromEntries(Object.keys(secret).map((name) => [name, '***'])) },
  });
});

test.each([
  { consul: { host: 'me:HUSH@127.0.0.1:8500' } },
  { consul: { host: 'me:a/b HUSH@127.0.0.1' } },
  { consul: { url: 'http://me:HUSH@127.0.0.1' } },
  { consul: { url: 'http://127.0.0.1/?token=HUSH' } },
  { restapi: { connect_address: 'me:HUSH@a:1' } },
  { postgresql: { data_dir: '/d', connect_address: 'host=a password=HUSH' } },
  { postgresql: { data_dir: '/d', pre_promote: "fence -p 'HUSH" } },
])('an error does not quote the secret in %j', (settings) => {
  const file = { scope: 'a', name: 'b', ha: 'manage', consul: {}, postgresql: { data_dir: '/d' }, ...settings };
  const loaded = decodeAgentConfig(JSON.stringify(file), {});
  expect(loaded).toHaveProperty('problems');
  expect(JSON.stringify(loaded)).not.toContain('HUSH');
});
