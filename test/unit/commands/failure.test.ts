import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { explainFailure } from '../../../src/commands/failure.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { ConsulError } from '../../../src/consul/port.ts';

describe('a request to Consul that fails', () => {
  it.each([
    [
      'after Ctrl-C is no fault of Consul',
      AbortSignal.abort(),
      'slotkeeper: interrupted: aborted',
      exitCodes.interrupted,
    ],
    ['by itself is one', new AbortController().signal, 'slotkeeper: aborted', exitCodes.consul],
  ])('%s', (_what, stop, line, code) => {
    const said: string[] = [];
    const terminal = { stop, err: (text: string) => said.push(text) } as unknown as Terminal;
    expect(explainFailure(new ConsulError('aborted', null), terminal, false)).toBe(code);
    expect(said).toEqual([line]);
  });
});
