import { expect, test } from 'vitest';
import { createExecutors, type ExecutorDeps } from '../../../../src/agent/act/executors.ts';
import type { Spares } from '../../../../src/domain/spare-standbys.ts';
import { obstacleAtStop } from '../../../../src/slots/plan/copy.ts';
import { neededSpares } from '../../../../src/slots/view/commit-pause.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, withLook } from '../../../support/situations.ts';
import { aKey, aMember, sessionOf, someKeys } from '../../../support/turns.ts';

const muchToReplay = { slots: [], redoLsn: 0n, receivedLsn: 0x4000_0000n };
const standby = withLook('beta', muchToReplay);

/** Runs a copy during whose preparation the world changes. */
function copyWhile(
  change: (world: { view: View; hasTurn: boolean }) => void,
  requireSpares: (spares: Spares) => Promise<void> = () => Promise.resolve(),
) {
  const world = { view: standby, hasTurn: true };
  const transact = () =>
    Promise.resolve(world.hasTurn ? { kind: 'done', entries: [] } : { kind: 'refused', why: 'no turn', dead: false });
  const copySlots: ExecutorDeps['server']['copySlots'] = async (_request, _signal, confirmStop) => {
    change(world);
    await confirmStop?.((spares) => requireSpares(spares));
    return { copied: [], skipped: [], downMs: 1 };
  };
  const deps = {
    consul: { transact },
    server: { copySlots },
    keys: {},
    service: {},
    stopObstacle: () => obstacleAtStop(world.view),
    neededSpares: () => neededSpares(world.view),
  };
  const request = { primaryUrl: 'postgres://alpha.test', slots: [], replace: [] };
  return createExecutors(deps as unknown as ExecutorDeps).copy_slots(
    { kind: 'copy_slots', session: sessionOf('beta'), request },
    new AbortController().signal,
  );
}

test('a prepared copy stops the server if nothing has changed', async () => {
  expect(await copyWhile(() => undefined)).toMatchObject({ downMs: 1 });
});

test('a prepared copy does not stop the server after the primary has lost its spare standby', async () => {
  const leader = aMember('alpha', { extras: { ...aMember('alpha').extras!, hasNoSpareStandby: true } });
  const members = new Map(someKeys().members).set('alpha', aKey(leader, { session: sessionOf('alpha') }));
  const view = { ...standby, consul: { ...standby.consul, keys: someKeys({ members }) } };
  await expect(copyWhile((world) => (world.view = view))).rejects.toThrow(/not stopped: .* commits may wait/);
});

const noneConfirms = (spares: Spares) => Promise.reject(new Error(`no spare: ${spares.kind}`));

test('a prepared copy does not stop the server unless the spare standby confirms new WAL', async () => {
  await expect(copyWhile(() => undefined, noneConfirms)).rejects.toThrow('no spare: listed');
});

test.for([
  ['its replay is short', withLook('beta', { ...muchToReplay, redoLsn: muchToReplay.receivedLsn })],
  ['restarts are allowed', { ...standby, config: aConfig({}, { restart: 'allow' }) }],
] as const)('a prepared copy needs no spare standby if %s', async ([, view]) => {
  expect(await copyWhile((world) => (world.view = view), noneConfirms)).toMatchObject({ downMs: 1 });
});

test('a prepared copy does not stop the server after restarts were forbidden', async () => {
  const view = { ...standby, config: aConfig({}, { restart: 'never' }) };
  await expect(copyWhile((world) => (world.view = view))).rejects.toThrow(/not stopped/);
});

test('a prepared copy does not stop the server while its polls fail', async () => {
  const contact = { kind: 'broken', sinceMs: 0, why: 'timeout' } as const;
  const view = { ...standby, local: { ...standby.local, contact } };
  await expect(copyWhile((world) => (world.view = view))).rejects.toThrow(/not stopped: .* poll .* has failed/);
});

test('a prepared copy does not stop the server after the restart turn was lost', async () => {
  await expect(copyWhile((world) => (world.hasTurn = false))).rejects.toThrow('no turn');
});
