import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { memberKey } from '../../../src/consul/keys.ts';
import { createLifeline } from '../../../src/manage/lifeline/lifeline.ts';
import type { ConsulAccess } from '../../../src/manage/lifeline/message.ts';
import { releaseKey } from '../../../src/manage/lifeline/release.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { type ConsulAgent, startConsul } from '../../sandbox/consul-server.ts';
import { findConsul } from '../../sandbox/locate.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { compiled } from '../../sim/compiled.ts';
import { eventually } from '../../support/eventually.ts';
import { systemClock } from '../../support/system-clock.ts';
import { keysLeft, orderOf, takeLead, takeOver } from './scene.ts';

let sandbox: Sandbox;
let consul: ConsulAgent;
let client: ConsulClient;
let access: ConsulAccess;

beforeAll(async () => {
  sandbox = await Sandbox.open();
  consul = await startConsul(sandbox, { consul: await findConsul(), acl: true, tls: true });
  client = clientOf(consul.address, { token: consul.token ?? null });
  access = {
    ...consul.httpsAddress!,
    scheme: 'https',
    token: consul.token ?? null,
    tokenFile: null,
    dc: 'dc1',
    verify: true,
    cacert: consul.caFile ?? null,
    cert: null,
    key: null,
  };
});
afterAll(async () => {
  client.close();
  await sandbox.close();
});

test('through TLS and with a token: no lock delay follows', async () => {
  const lead = await takeLead(client);
  expect(await releaseKey(access, { key: lead.keys.leader, session: lead.session, index: lead.term })).toBe('released');
  expect(await releaseKey(access, { key: memberKey(lead.keys, 'one'), session: lead.session, index: null })).toBe(
    'released',
  );
  expect(await keysLeft(client, lead)).toEqual([]);
  await takeOver(client, lead);
});

test('never of another term, nor of another session', async () => {
  const lead = await takeLead(client);
  const { leader } = lead.keys;
  expect(await releaseKey(access, { key: leader, session: lead.session, index: lead.term - 1 })).toBe('not_ours');
  const other = '00000000-0000-4000-8000-000000000000';
  expect(await releaseKey(access, { key: leader, session: other, index: lead.term })).toBe('not_ours');
  expect(await keysLeft(client, lead)).toContain('leader');
});

test('by the token that its agent has by then', async () => {
  const lead = await takeLead(client);
  const program = await compiled(fileURLToPath(new URL('../../../src/manage/lifeline/main.ts', import.meta.url)));
  const said: string[] = [];
  const lifeline = createLifeline(
    {
      ...orderOf(sandbox.folder, lead),
      consul: { ...access, token: 'canary-token' },
      clock: systemClock,
      report: (text) => said.push(text),
    },
    program.entry,
  );
  try {
    const deadlineMs = systemClock.monotonicMs() + 60_000;
    await lifeline.guard({ kind: 'leader', term: lead.term, session: lead.session, deadlineMs });
    lifeline.useConsul(access);
    // No server runs there: once its agent is gone, the key is due.
    await lifeline.close('in_order');
    await eventually(async () => (await keysLeft(client, lead)).length === 0, { what: 'the keys to be given back' });
    expect(said).toEqual([]);
  } finally {
    await program.remove();
  }
});

test('whatever keeps it from that is an error, without the token in it', async () => {
  const lead = await takeLead(client);
  const held = { key: lead.keys.leader, session: lead.session, index: lead.term };
  const message = (changed: Partial<ConsulAccess>): Promise<string> =>
    releaseKey({ ...access, ...changed }, held).then(String, String);
  expect(await message({ cacert: null })).toMatch(/certificate/);
  expect(await message({ port: 1 })).toMatch(/ECONNREFUSED/);
  const wrongToken = 'canary-token';
  const denied = await message({ token: wrongToken });
  expect(denied).toMatch(/Consul returned 40[39]/);
  expect(denied).not.toContain(wrongToken);
  expect(await message({ cacert: '/nonexistent' })).toMatch(/ENOENT/);
});

test("with the agent's copy of the secrets when their files are gone", async () => {
  const lead = await takeLead(client);
  const inUse = { token: access.token, tls: { ca: await readFile(access.cacert!, 'utf8') } };
  const gone = { ...access, token: null, tokenFile: '/nonexistent', cacert: '/nonexistent', inUse };
  expect(await releaseKey(gone, { key: lead.keys.leader, session: lead.session, index: lead.term })).toBe('released');
});

test('with files that were rotated after the agent died', async () => {
  const lead = await takeLead(client);
  const tokenFile = join(sandbox.folder, 'token');
  await writeFile(tokenFile, `${access.token!}\n`);
  const rotated = { ...access, token: null, tokenFile, inUse: { token: 'revoked', tls: {} } };
  expect(await releaseKey(rotated, { key: lead.keys.leader, session: lead.session, index: lead.term })).toBe(
    'released',
  );
});
