import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { UsageError } from '../../../src/commands/failure.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { screenOf, watched } from '../../../src/commands/terminal/watching.ts';
import { ConsulError } from '../../../src/consul/port.ts';

/** A terminal that is left (Ctrl-C) once it was written to so many times. */
function watcher(times: number, columns: number | null) {
  const stop = new AbortController();
  const written: string[] = [];
  const out = (text: string): void => {
    written.push(text);
    if (written.length >= times) stop.abort();
  };
  const rest = { colour: false, env: {}, onHangup: () => undefined, confirm: null };
  const terminal: Terminal = {
    ...rest,
    out,
    err: out,
    columns,
    stop: stop.signal,
    readInput: () => Promise.resolve(''),
  };
  return { terminal, written };
}

describe('--watch', () => {
  const count = () => {
    let looks = 0;
    return (terminal: Terminal) => {
      looks += 1;
      terminal.out(`look ${looks}`);
      return Promise.resolve(exitCodes.ok);
    };
  };

  it('draws in the same place of a terminal, until Ctrl-C', async () => {
    const { terminal, written } = watcher(2, 80);
    expect(await watched(0.001, terminal, count())).toBe(exitCodes.ok);
    expect(written).toEqual(['\u001b[2J\u001b[Hlook 1\u001b[K\u001b[J', '\u001b[Hlook 2\u001b[K\u001b[J']);
  });

  it('writes lines where there is no terminal', async () => {
    const { terminal, written } = watcher(3, null);
    await watched(0.001, terminal, count());
    expect(written).toEqual(['look 1', 'look 2', 'look 3']);
  });

  it('ends when nobody reads any more', async () => {
    const { terminal, written } = watcher(9, null);
    let leave = (): void => undefined;
    const look = count();
    const onUnheard = (act: () => void): void => void (leave = act);
    await watched(0.001, { ...terminal, onUnheard }, (screen) => {
      if (written.length === 2) leave();
      return look(screen);
    });
    expect(written).toHaveLength(3);
  });

  it('goes on when Consul does not answer for a while, but not when it never did', async () => {
    const { terminal, written } = watcher(3, null);
    const look = count();
    const lost = new ConsulError('connection refused', null);
    await watched(0.001, terminal, (screen) => (written.length === 1 ? Promise.reject(lost) : look(screen)));
    expect(written).toEqual(['look 1', 'slotkeeper: connection refused; retrying', 'look 2']);
    await expect(watched(1, watcher(1, null).terminal, () => Promise.reject(lost))).rejects.toThrow(lost);
  });

  it('takes seconds', async () => {
    await expect(watched(NaN, watcher(1, null).terminal, count())).rejects.toThrow(UsageError);
  });

  it('does not scroll', () => {
    const screen = screenOf(['a', 'b', 'c', 'd'], 4);
    expect(screen).toBe('\u001b[Ha\u001b[K\nb\u001b[K\n… and 2 more lines\u001b[K\u001b[J');
  });
});
