import { VirtualTimeScheduler } from 'rxjs';
import { describe, expect, test } from 'vitest';
import type { Connection } from '../../../src/postgres/connection/client.ts';
import { createPool } from '../../../src/postgres/connection/pool.ts';
import type { Statement } from '../../../src/postgres/connection/statement.ts';

const never = new AbortController().signal;
const statement: Statement<string> = { verb: 'do it', text: '', values: [], read: () => '' };

interface Opened {
  readonly database: string;
  open: boolean;
  /** Ends the statement that runs on it. */
  readonly finish: (() => void)[];
}

/** A pool whose statements run until the test ends them. */
function poolOf(limits: { maxOpen: number; maxIdle: number; idleMs: number }) {
  const scheduler = new VirtualTimeScheduler();
  const opened: Opened[] = [];
  const pool = createPool({
    ...limits,
    clock: { monotonicMs: () => scheduler.now(), wallMs: () => scheduler.now(), scheduler },
    connect: (database): Promise<Connection> => {
      const mine: Opened = { database, open: true, finish: [] };
      opened.push(mine);
      return Promise.resolve({
        run: (asked) => new Promise<void>((resolve) => mine.finish.push(resolve)).then(() => asked.read([])),
        isOpen: () => mine.open,
        close: () => {
          mine.open = false;
          return Promise.resolve();
        },
      });
    },
  });
  return { pool, opened, scheduler };
}

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

describe('connections for what may hang', () => {
  test('one that hangs delays no other', async () => {
    const { pool, opened } = poolOf({ maxOpen: 4, maxIdle: 4, idleMs: 1_000 });
    void pool.run('a', statement, never);
    const second = pool.run('a', statement, never);
    await settled();
    expect(opened).toHaveLength(2);
    opened[1]!.finish[0]!();
    expect(await second).toBe('');
  });

  test('stay open for more databases while that is allowed, but do no more work at once', async () => {
    const { pool, opened } = poolOf({ maxOpen: 2, maxIdle: 1, idleMs: 1_000 });
    pool.keepOpen(4);
    const round = async (): Promise<void> => {
      const running = ['a', 'b', 'c', 'd'].map((database) => pool.run(database, statement, never));
      for (let wave = 0; wave < 2; wave += 1) {
        await settled();
        const ends = opened.flatMap(({ finish }) => finish.splice(0));
        expect(ends).toHaveLength(2);
        for (const end of ends) end();
      }
      await Promise.all(running);
    };
    await round();
    await round();
    expect(opened.map(({ open }) => open)).toEqual([true, true, true, true]);
    pool.keepOpen(0);
    expect(opened.filter(({ open }) => open)).toHaveLength(2);
  });

  test('are used again, per database, and closed when idle for long', async () => {
    const { pool, opened, scheduler } = poolOf({ maxOpen: 4, maxIdle: 1, idleMs: 1_000 });
    const run = async (database: string): Promise<void> => {
      const running = pool.run(database, statement, never);
      await settled();
      opened.find((each) => each.database === database && each.open && each.finish.length > 0)!.finish.pop()!();
      await running;
    };
    await run('a');
    await run('a');
    await run('b');
    expect(opened.map(({ database }) => database)).toEqual(['a', 'b']);
    scheduler.flush();
    expect(opened.map(({ open }) => open)).toEqual([false, false]);
    await run('a');
    expect(opened).toHaveLength(3);
  });

  test('beyond the limit a statement waits for its turn, and can be given up', async () => {
    const { pool, opened } = poolOf({ maxOpen: 1, maxIdle: 1, idleMs: 1_000 });
    const first = pool.run('a', statement, never);
    const stop = new AbortController();
    const second = pool.run('a', statement, stop.signal);
    const third = pool.run('b', statement, never);
    await settled();
    expect(opened).toHaveLength(1);
    stop.abort();
    await expect(second).rejects.toMatchObject({ trouble: 'timeout' });
    opened[0]!.finish[0]!();
    await first;
    await settled();
    expect(opened.map(({ database }) => database)).toEqual(['a', 'b']);
    opened[1]!.finish[0]!();
    await third;
  });

  test('a broken one is not used again', async () => {
    const { pool, opened } = poolOf({ maxOpen: 4, maxIdle: 4, idleMs: 1_000 });
    const first = pool.run('a', statement, never);
    await settled();
    opened[0]!.finish[0]!();
    await first;
    opened[0]!.open = false;
    void pool.run('a', statement, never);
    await settled();
    expect(opened).toHaveLength(2);
  });

  test('closing closes those that are idle, and afterwards nothing runs', async () => {
    const { pool, opened } = poolOf({ maxOpen: 4, maxIdle: 4, idleMs: 1_000 });
    const first = pool.run('a', statement, never);
    await settled();
    opened[0]!.finish[0]!();
    await first;
    await pool.close();
    expect(opened[0]!.open).toBe(false);
    await expect(pool.run('a', statement, never)).rejects.toMatchObject({ name: 'ServerError' });
  });
});

describe('the limit over all databases', () => {
  const limits = { maxOpen: 4, maxIdle: 4, idleMs: 1_000 };

  test('includes idle connections, and these are used before they are closed', async () => {
    const { pool, opened } = poolOf(limits);
    let most = 0;
    const note = (): Promise<number> =>
      Promise.resolve((most = Math.max(most, opened.filter(({ open }) => open).length)));
    const round = (): Promise<unknown> =>
      Promise.all(['a', 'b', 'c', 'd', 'e', 'f'].map((database) => pool.decode(database, note, never)));
    await round();
    await round();
    expect(most).toBe(4);
    expect(opened).toHaveLength(6 + 2);
  });

  test('leaves room for advances beside lasting work, and for short statements beside both', async () => {
    const { pool, opened } = poolOf(limits);
    const own: Connection = {
      run: (asked) => Promise.resolve(asked.read([])),
      isOpen: () => true,
      close: () => Promise.resolve(),
    };
    const admitted: Connection[] = [];
    for (let count = 0; count < 9; count += 1)
      void pool.admit('lasting', () => Promise.resolve(own), never).then((each) => admitted.push(each));
    for (const database of ['a', 'b'])
      void pool.decode(database, (connection) => connection.run(statement, never), never);
    await settled();
    void pool.run('c', statement, never);
    await settled();
    expect(admitted).toHaveLength(2);
    expect(opened.map(({ database }) => database)).toEqual(['a', 'c']);
    await Promise.all([admitted[0]!.close(), admitted[0]!.close()]);
    await settled();
    expect([admitted.length, opened.length]).toEqual([3, 2]);
  });

  test('does not count failed attempts to connect', async () => {
    const { pool } = poolOf(limits);
    for (let count = 0; count < 9; count += 1)
      await expect(pool.admit('lasting', () => Promise.reject(new Error('refused')), never)).rejects.toThrow('refused');
  });
});
