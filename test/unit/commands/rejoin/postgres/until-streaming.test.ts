import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asyncScheduler } from 'rxjs';
import { expect, onTestFinished, test } from 'vitest';
import type { Host } from '../../../../../src/commands/host/host-command.ts';
import type { Primary } from '../../../../../src/commands/rejoin/postgres/primary.ts';
import { untilStreaming } from '../../../../../src/commands/rejoin/postgres/until-streaming.ts';
import { dataDirectory, ownershipOf } from '../../../../../src/postgres/files/data-directory.ts';
import { clearStaging, copyIntent, stage, writeIntent } from '../../../../../src/slots/postgres/copy/copy-staging.ts';

/** A host whose server is stopped, with the intent of a file copy by `member`. `polled` runs at each poll of the server. */
async function stoppedForCopy(member: string, polled: (endCopy: () => Promise<void>) => unknown, nowMs = () => 0) {
  const directory = dataDirectory(await mkdtemp(join(tmpdir(), 'until-streaming-')));
  onTestFinished(() => rm(directory.root, { recursive: true }));
  const owner = await ownershipOf(directory);
  await stage(directory, [], [], owner);
  await writeIntent(directory, copyIntent(member, [], ['orders']), owner);
  const look = async () => {
    await polled(() => clearStaging(directory));
    throw new Error('connection refused');
  };
  const clock = { monotonicMs: nowMs, scheduler: asyncScheduler };
  const work = { place: { directory, log: join(directory.root, 'log') }, settings: { clock } };
  const stop = new AbortController().signal;
  return { config: { name: 'beta' }, work, ports: { server: { look } }, stop } as unknown as Host;
}

const alpha = { name: 'alpha' } as Primary;

test.for([
  ['beta', 2],
  ['alpha', 0],
] as const)(
  'a stopped server has exited only if no file copy of its own is under way (%s)',
  async ([member, expected]) => {
    let polls = 0;
    const host = await stoppedForCopy(member, (endCopy) => (polls += 1) === 2 && endCopy());
    await expect(untilStreaming(host, alpha, 'beta')).rejects.toThrow('the server has exited');
    expect(polls).toBe(expected);
  },
);

test('the wait for a file copy that never ends is limited', async () => {
  let nowMs = 0;
  const host = await stoppedForCopy(
    'beta',
    () => (nowMs += 20_000),
    () => nowMs,
  );
  await expect(untilStreaming(host, alpha, 'beta')).rejects.toThrow('not shown to stream from alpha');
});
