import { chmod, mkdir, mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type DataDirectory, dataDirectory, slotDirectory } from '../../../../src/postgres/files/data-directory.ts';
import type { LookRow } from '../../../../src/postgres/sql/look.ts';
import { identifyLooks, watchSlotIdentities } from '../../../../src/slots/postgres/look/slot-identity.ts';

describe('the identity of a slot', () => {
  let folder: string;
  let directory: DataDirectory;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'slotkeeper-'));
    directory = dataDirectory(folder);
    await mkdir(slotDirectory(directory, 'a'), { recursive: true });
    // As on a server, the directory of all slots has changed since its birth.
    const changedAt = async () => (await stat(directory.slots, { bigint: true })).ctimeNs;
    const born = await changedAt();
    await vi.waitFor(async () => {
      await chmod(directory.slots, 0o700);
      expect(await changedAt()).not.toBe(born);
    });
  });
  afterEach(() => rm(folder, { recursive: true }));

  test('is sure once it has been found twice', async () => {
    const look = watchSlotIdentities(directory);
    expect(await look(['a'])).toEqual({
      sure: new Map(),
      anyUnsure: true,
      created: new Set(['a']),
      vanished: new Set(),
    });
    const { sure, anyUnsure } = await look(['a']);
    expect([...sure.keys()]).toEqual(['a']);
    expect(anyUnsure).toBe(false);
  });

  test('is not known of a slot that is not on disk, and that makes no other unsure', async () => {
    const look = watchSlotIdentities(directory);
    await look(['a', 'b']);
    const { sure, anyUnsure } = await look(['a', 'b']);
    expect([...sure.keys()]).toEqual(['a']);
    expect(anyUnsure).toBe(false);
  });

  test('of a directory that replaced another is a new one, and unsure at first', async () => {
    const look = watchSlotIdentities(directory);
    await look(['a']);
    const before = (await look(['a'])).sure.get('a');
    await rm(slotDirectory(directory, 'a'), { recursive: true });
    await mkdir(slotDirectory(directory, 'a'));
    expect(await look(['a'])).toEqual({
      sure: new Map(),
      anyUnsure: true,
      created: new Set(['a']),
      vanished: new Set(),
    });
    expect((await look(['a'])).sure.get('a')).not.toBe(before);
  });

  const drop = (name: string) => rm(slotDirectory(directory, name), { recursive: true });
  const create = (name: string) => mkdir(slotDirectory(directory, name));
  /** Each step stands for one query: what happens before its result arrives, and the slots that it lists. */
  function poller() {
    const withIdentities = identifyLooks(watchSlotIdentities(directory));
    return async (...steps: (() => Promise<string[]> | string[])[]) => {
      const look = async () => {
        const names = await (steps.length > 1 ? steps.shift()! : steps[0]!)();
        return { slots: names.map((name) => ({ name, type: 'logical' })) } as unknown as LookRow;
      };
      const seen = await withIdentities(look);
      return new Map(seen.row.slots.map(({ name }) => [name, seen.identities.get(name)]));
    };
  }

  test('stays while PostgreSQL still lists a slot that it drops, so that its successor is recognized', async () => {
    const poll = poller();
    const before = await poll(() => ['a']);
    expect(before.get('a')).toBeDefined();
    await drop('a');
    expect(await poll(() => ['a'])).toEqual(before);
    await create('a');
    const after = await poll(() => ['a']);
    expect(after.get('a')).toBeDefined();
    expect(after).not.toEqual(before);
  });

  test('does not get the position of a successor that was created and dropped within one poll', async () => {
    const withIdentities = identifyLooks(watchSlotIdentities(directory));
    const listing = (confirmedFlushLsn: bigint) => () =>
      Promise.resolve({ slots: [{ name: 'a', type: 'logical', confirmedFlushLsn }] } as unknown as LookRow);
    const before = await withIdentities(listing(1n));
    expect(before.row.slots).toHaveLength(1);
    await drop('a');
    expect(await withIdentities(listing(2n))).toEqual(before);
  });

  test("does not get its predecessor's row if it is dropped during the poll that first sees it", async () => {
    const poll = poller();
    await poll(() => ['a']);
    await drop('a');
    await create('a');
    const dropping = () => drop('a').then(() => ['a']);
    expect(await poll(() => ['a'], dropping)).toEqual(new Map());
  });

  test('is never missing from a slot that was replaced during a poll: that slot is left out', async () => {
    const poll = poller();
    await poll(() => ['a']);
    await create('b');
    const replace = async () => {
      await drop('a');
      await create('a');
      return ['a', 'b'];
    };
    expect([...(await poll(() => ['a', 'b'], replace)).keys()]).toEqual(['b']);
    expect((await poll(() => ['a', 'b'])).get('a')).toBeDefined();
  });

  test('is awaited for a slot that was created during a poll, and its start is reported meanwhile', async () => {
    const withIdentities = identifyLooks(watchSlotIdentities(directory));
    const slots = [{ name: 'a', type: 'logical', restartLsn: '0/10' }];
    const seen = await withIdentities(async () => {
      const name = `s${slots.length}`;
      await create(name);
      slots.push({ name, type: 'logical', restartLsn: `0/${slots.length}00` });
      return { slots: [...slots] } as unknown as LookRow;
    });
    expect(seen.row.slots.map(({ name }) => name)).toEqual(['a', 's1']);
    expect(seen.leftOutFrom).toBe(0x200n);
  });

  test('that becomes readable during a poll does not make its slot disappear', async () => {
    const reveal = async () => {
      await create('b');
      return ['a', 'b'];
    };
    expect([...(await poller()(() => ['a', 'b'], reveal)).keys()]).toEqual(['a', 'b']);
  });

  test('is not known without a data directory', async () => {
    const look = watchSlotIdentities(dataDirectory(join(folder, 'absent')));
    expect(await look(['a'])).toEqual({ sure: new Map(), anyUnsure: false, created: new Set(), vanished: new Set() });
  });
});
