import { expect, test } from 'vitest';
import type { AgentPorts } from '../../src/agent/agent-ports.ts';
import type { TxnOperation } from '../../src/consul/port.ts';
import { isCiSelection, oneInCi } from '../support/extent.ts';
import { withoutGaps } from './mutants.ts';
import { seedsOf } from './seed-range.ts';
import { graceSeconds, type HarmReport, runHarmSeed } from './slot-harm.ts';

const { from, to } = seedsOf(process.env['SLOTKEEPER_HARM_SEEDS'] ?? (isCiSelection ? '5' : '15'));

test('no undelivered change disappears early or without a record', { timeout: 0 }, async () => {
  const reports: HarmReport[] = [];
  for (let seed = from; seed <= to; seed += 1) {
    const report = await runHarmSeed(seed);
    expect(report.harm, `seed ${seed}: ${report.trace}`).toBeNull();
    reports.push(report);
    await new Promise((resolve) => setImmediate(resolve));
  }
  expect(reports.some(({ drops, gaps }) => drops > 0 && gaps > 0)).toBe(true);
});

/** The agent sees `seen` wherever Consul has `stored`. */
function translating(stored: string, seen: string): (ports: AgentPorts) => AgentPorts {
  const written = (operation: TxnOperation): TxnOperation =>
    'value' in operation ? { ...operation, value: operation.value.replaceAll(seen, stored) } : operation;
  return (ports) => ({
    ...ports,
    consul: {
      ...ports.consul,
      transact: (operations, signal) => ports.consul.transact(operations.map(written), signal),
      readPrefix: async (prefix, options) => {
        const { index, entries } = await ports.consul.readPrefix(prefix, options);
        return {
          index,
          entries: entries.map((entry) => ({ ...entry, value: entry.value?.replaceAll(stored, seen) ?? null })),
        };
      },
    },
  });
}

function alwaysDrained(ports: AgentPorts): AgentPorts {
  return { ...ports, server: { ...ports.server, isDrained: () => Promise.resolve(true) } };
}

const mutants = [
  ['there is no grace period', translating(`"removal_grace":${graceSeconds}`, '"removal_grace":0'), 'unprotected'],
  ['undelivered changes are overlooked', alwaysDrained, 'unprotected'],
  ['drops are not recorded', translating('"no_drops"', '"drops"'), 'unrecorded_drop'],
  ['gaps are not recorded', withoutGaps, 'unrecorded_gap'],
] as const;

test.each(oneInCi('first', mutants))(
  'the property fails for a mutant in which %s',
  { timeout: 0 },
  async (_name, ports, expected) => {
    let harm: HarmReport['harm'] = null;
    for (let seed = 1; seed <= 60 && harm === null; seed += 1) ({ harm } = await runHarmSeed(seed, { ports }));
    expect(harm).toBe(expected);
  },
);
