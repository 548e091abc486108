import { asyncScheduler } from 'rxjs';
import { expect, test } from 'vitest';
import { requireSparesOn } from '../../../../src/slots/postgres/copy/require-spares.ts';

/** Checks the stop of `beta` under `ANY 1 (*)`. `confirming`: for each record that is written, the streams that confirm it. */
function check(confirming: readonly (readonly string[])[]): Promise<void> {
  let records = 0;
  let nowMs = 0;
  const answer = (verb: string): unknown => {
    if (verb.includes('synchronous_standby_names'))
      return { synchronousNames: 'ANY 1 (*)', walWriterDelayMs: 200, awaitsReplay: false };
    if (verb.startsWith('write')) return BigInt(++records);
    return ['beta', 'one', 'other'].map((name, pid) => ({
      pid,
      applicationName: name,
      slotName: name,
      syncState: 'quorum',
      priority: 1,
      hasConfirmed: confirming[records - 1]?.includes(name) === true,
    }));
  };
  const primary = { run: ({ verb }: { verb: string }) => Promise.resolve(answer(verb) as never) };
  const clock = { monotonicMs: () => (nowMs += 2_000), wallMs: Date.now, scheduler: asyncScheduler };
  return requireSparesOn(primary, clock, { kind: 'listed', ownSlot: 'beta' }, new AbortController().signal);
}

test('a stream that confirms two records in a row is a spare', async () => {
  await expect(check([['one'], ['one']])).resolves.toBeUndefined();
});

test.for([
  ['one record', [['one'], []]],
  ['one record each', [['one'], ['other']]],
] as const)('consumers that confirm %s by chance are no spares', async ([, confirming]) => {
  await expect(check(confirming)).rejects.toThrow('did not confirm new WAL');
});
