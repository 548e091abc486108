import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-code.ts';
import { restart, type RestartOptions } from '../../../src/cli/restart.ts';
import { memberHeader } from '../../../src/peer/member-rest.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

let some: SomeConsul;
const asked: unknown[] = [];
/** Members that confirm a restart and never report a new WAL stream. */
const rest = createServer((request, response) => {
  asked.push(request.headers[memberHeader]);
  response.end('restarted successfully');
});

beforeAll(async () => {
  some = await someConsul();
  await once(rest.listen(0, '127.0.0.1'), 'listening');
  const member = { apiUrl: `http://127.0.0.1:${(rest.address() as AddressInfo).port}` };
  await some.cluster('pair', ['alpha', 'beta'], { alpha: member, beta: member });
  await some.cluster('alone', ['alpha'], { alpha: member });
});
afterAll(async () => {
  rest.close();
  await some.close();
});

function options(scope: string, over: Partial<RestartOptions> = {}): RestartOptions {
  return {
    ...some.access(scope),
    members: [],
    role: 'any',
    any: false,
    scheduled: null,
    pgVersion: null,
    pending: false,
    timeout: '1s',
    force: true,
    ...over,
  };
}

test('the leader is not restarted when a standby does not stream in time', async () => {
  const terminal = some.terminal();
  expect(await restart(options('pair'), terminal)).toBe(exitCodes.failure);
  expect(terminal.said.at(-1)).toBe('Stopped: beta is not streaming (waited 1 s); not restarted: alpha');
  expect(asked).toEqual(['beta']);
});

test('--rolling is refused without a successor, and with --any', async () => {
  await expect(restart(options('alone', { rolling: true }), some.terminal())).rejects.toThrow(
    'no member can take over',
  );
  expect(() => restart(options('pair', { rolling: true, any: true }), some.terminal())).toThrow('cannot be combined');
});
