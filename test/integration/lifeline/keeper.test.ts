import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { keeper } from '../../../src/manage/lifeline/keeper.ts';
import { machineMs } from '../../../src/manage/lifeline/message.ts';

/** For how long the machine has been suspended. */
const slept = vi.hoisted(() => ({ ms: 0 }));
vi.mock('node:os', async (original) => {
  const os = await original<typeof import('node:os')>();
  return { ...os, uptime: () => os.uptime() + slept.ms / 1_000 };
});

let dataDir: string;
beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'slotkeeper-keeper-'));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await rm(dataDir, { recursive: true, force: true });
});

/** Guards a lease of 30 seconds; resolves to when it had ended by itself, in milliseconds from now. */
async function endsAfter(happens: () => void, said: string[] = []): Promise<number> {
  const consul = { host: '127.0.0.1', port: 1, scheme: 'http', token: null, tokenFile: null, dc: null } as const;
  const kept = await keeper(
    {
      dataDir,
      leaderKey: 'leader',
      memberKey: 'member',
      consul: { ...consul, verify: true, cacert: null, cert: null, key: null },
      fastFailover: false,
      watchdog: { mode: 'off', device: '' },
      agent: null,
    },
    { reply: (reply) => said.push(JSON.stringify(reply)), finish: () => undefined },
  );
  await kept.guard(1, { kind: 'leader', term: 7, session: 's', deadlineMs: machineMs() + 30_000 });
  happens();
  const fromMs = performance.now();
  await vi.waitFor(() => expect(said.join()).toContain('the lease of term 7 has expired'), { timeout: 8_000 });
  const tookMs = performance.now() - fromMs;
  await kept.guard(2, { kind: 'none' });
  return tookMs;
}

test('a lease that ended while the machine was suspended is over at once', async () => {
  expect(
    await endsAfter(() => {
      slept.ms += 40_000;
    }),
  ).toBeLessThan(1_500);
});

test('where only the wall clock shows it there is time for Consul to say that the lease is still good', async () => {
  const said: string[] = [];
  const tookMs = await endsAfter(() => {
    const now = Date.now.bind(Date);
    vi.spyOn(Date, 'now').mockImplementation(() => now() + 40_000);
  }, said);
  expect(said.slice(0, 2)).toEqual(['{"kind":"in_force","number":1}', '{"kind":"clock_jumped"}']);
  expect(tookMs).toBeGreaterThan(1_300);
});
