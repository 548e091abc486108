import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { exitCodes } from '../../src/commands/exit-code.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { useCluster } from '../support/cluster.ts';
import { examples } from '../support/event-examples.ts';
import { readyMembers } from '../support/patroni/beside.ts';
import { commandFields, declaredSurface, restSurface, surfaceCluster } from '../support/surface.ts';

/**
 * What released versions offer. A release adds lines; none is ever removed. The meanings and defaults of settings are compared in
 * `suites/upgrade/configurations.test.ts`.
 */
const released = readFileSync(new URL('released-surface.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n');
const ofKind = (kind: string): readonly string[] => released.filter((line) => line.startsWith(`${kind} `));
const subjectsOf = (kind: string): readonly string[] => [...new Set(ofKind(kind).map((line) => line.split(' ')[1]!))];
const removed = (kinds: readonly string[], present: readonly string[]): readonly string[] =>
  kinds.flatMap(ofKind).filter((line) => !present.includes(line));
const waiting = { timeout: 60_000, interval: 1_000 };

test('no released command, option, default of an option, setting, exit status or event code is removed', async () => {
  const present = [
    ...(await declaredSurface(slotkeeperScript())),
    ...Object.entries(exitCodes).map(([name, status]) => `exit ${name} ${status}`),
    ...Object.keys(examples).map((kind) => `event ${kind}`),
  ];
  expect(removed(['command', 'option', 'default', 'setting', 'exit', 'event'], present)).toEqual([]);
});

describe('on a running cluster', () => {
  const cluster = useCluster(surfaceCluster);

  test('no released route, metric, JSON field or line of the JSON log is removed', async () => {
    const alpha = cluster().member('alpha');
    await cluster().startAgents('alpha');
    await expect.poll(() => cluster().primaryUrl(), waiting).not.toBeNull();
    await cluster().startAgents('beta');
    await expect.poll(() => readyMembers(alpha, 'orders'), waiting).toEqual(['beta']);
    const present = async (): Promise<readonly string[]> => [
      ...(await restSurface(alpha.agent, subjectsOf('route'))),
      ...(await commandFields(slotkeeperScript(), alpha.agent, subjectsOf('json'))),
      ...[...(await alpha.agent.log()).matchAll(/"event":"(\w+)"/g)].map(([, event = '']) => `logged ${event}`),
    ];
    await expect
      .poll(async () => removed(['route', 'rest', 'metric', 'json', 'logged'], await present()), waiting)
      .toEqual([]);
  });
});
