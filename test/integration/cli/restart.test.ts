import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runCommandLine } from '../../../src/commands/command-line.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { restart, type RestartOptions } from '../../../src/commands/restart/restart.ts';
import { memberHeader } from '../../../src/peer/member-rest.ts';
import { aMember, because } from '../../support/turns.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

let some: SomeConsul;
const asked: unknown[] = [];
/** Members that confirm a restart and never report a new WAL stream. */
const rest = createServer((request, response) => {
  asked.push(request.headers[memberHeader]);
  response.end(request.method === 'GET' ? '{"postmaster_start_time":"noon","xlog":{}}' : 'restarted successfully');
});

beforeAll(async () => {
  some = await someConsul();
  await once(rest.listen(0, '127.0.0.1'), 'listening');
  const member = { apiUrl: `http://127.0.0.1:${(rest.address() as AddressInfo).port}` };
  await some.cluster('pair', ['alpha', 'beta'], { alpha: member, beta: member });
  await some.cluster('alone', ['alpha'], { alpha: member });
  const verdict = { kind: 'not_ready', reason: because('unprotected') } as const;
  const slots = new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: null } as const]]);
  await some.cluster('unready', ['alpha', 'beta'], { alpha: member, beta: { ...member, slots } });
  const rejecting = { ...member, extras: { ...aMember('beta').extras!, problems: ['configuration_failed'] } };
  await some.cluster('rejected', ['alpha', 'beta', 'gamma'], { alpha: rejecting, beta: member, gamma: rejecting });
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

test('--unready-slots reaches the switchover of --rolling', async () => {
  const { consul, namespace } = some.access('unready');
  const words = `restart unready alpha --consul ${consul} --namespace ${namespace} --timeout 1s --force`.split(' ');
  const stop = new AbortController();
  const terminal = some.terminal({ stop: stop.signal });
  expect(await runCommandLine([...words, '--rolling'], terminal)).toBe(exitCodes.failure);
  expect(terminal.said.at(-1)).toContain('--unready-slots');
  await expect(runCommandLine([...words, '--unready-slots'], terminal)).rejects.toThrow('requires --rolling');

  const running = runCommandLine([...words, '--rolling', '--unready-slots'], terminal);
  await expect.poll(() => some.stored('unready/failover'), { timeout: 10_000 }).toContain('"force":true');
  stop.abort();
  await expect(running).rejects.toThrow('continues');
});

test.each([false, true])('rejected settings are reported before any question (--pending: %s)', async (pending) => {
  const terminal = some.terminal({ confirm: () => Promise.resolve(false) });
  await restart(options('rejected', { rolling: true, force: false, pending }), terminal);
  expect(terminal.said[0]).toMatch(/^Warning: configuration_failed is reported by alpha, gamma:/);
});
