import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { rememberSlots } from '../../../../../src/commands/backup/postgres/remember-slots.ts';
import { dataDirectory } from '../../../../../src/postgres/files/data-directory.ts';
import { emptyLedger, readLedgerFile, writeLedgerFile } from '../../../../../src/postgres/files/ledger.ts';

const owner = { member: 'a', systemIdentifier: '7' };
const known = { made: true, decodable: true, firstRestartLsn: 5n, incarnation: 6n, identity: null };

describe('the ledger of a restored server', () => {
  let folder: string;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'ledger-'));
    const slots = new Map([...['dropped', 'orders'].map((name) => [name, known] as const)]);
    await writeLedgerFile(dataDirectory(folder), { ...emptyLedger(owner), slots });
  });
  afterEach(() => rm(folder, { recursive: true }));

  it.each([
    [true, ['orders', 'lost']],
    [false, ['dropped', 'orders', 'lost']],
  ])('forgets a slot only where all are known: %s', async (isCurrent, names) => {
    const placed = [{ name: 'orders', restartLsn: 9n }];
    // Before the slots are tried, and after it.
    for (let time = 0; time < 2; time += 1)
      await rememberSlots(dataDirectory(folder), '7', { placed, lost: [{ slot: 'lost', position: 8n }], isCurrent });
    const { slots } = await readLedgerFile(dataDirectory(folder), owner);
    expect([...slots.keys()]).toEqual(names);
    expect(slots.get('orders')).toEqual({ ...known, firstRestartLsn: 9n, mappingsFrom: 9n });
    expect(slots.get('lost')?.incarnation).toBe(8n);
  });
});
