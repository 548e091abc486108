import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { problemsOf } from '../../../../src/agent/plan/problems.ts';
import { defaultConfig } from '../../../../src/domain/default-config.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { aManagedSelf } from '../../../support/lead.ts';
import {
  aKey,
  aLogicalSlot,
  aPhysicalSlot,
  aPrimaryLook,
  aSelf,
  aStandbyLook,
  aView,
  someKeys,
} from '../../../support/turns.ts';

const codesOf = (name: string, look: ServerLook): readonly string[] => {
  const view = aView(name);
  const { problems } = plan({ ...view, local: { ...view.local, look } });
  return problems.map(({ code }) => code);
};

const standby = aStandbyLook();
const primary = aPrimaryLook();

test('a cluster at rest has no problems', () => {
  expect(codesOf('alpha', primary)).toEqual([]);
  expect(codesOf('beta', standby)).toEqual([]);
});

const { settings, privileges } = standby;
const gamma = aPhysicalSlot({ name: 'gamma', active: false });
const cases: readonly (readonly [code: string, Partial<ServerLook>])[] = [
  ['primary_slot_name', { settings: { ...settings, primarySlotName: '' } }],
  ['wal_level', { settings: { ...settings, walLevel: 'replica' } }],
  ['server_too_old', { versionNum: 100_023 }],
  ['privilege_replication', { privileges: { ...privileges, superuser: false, replication: false } }],
  ['privilege_read_file', { privileges: { ...privileges, readBinaryFile: false } }],
  ['privilege_monitor', { privileges: { ...privileges, monitor: false } }],
  ['max_replication_slots', { slots: [], settings: { ...settings, maxReplicationSlots: 0 } }],
  ['idle_slot_xmin', { slots: [aLogicalSlot(), gamma] }],
];

test.each(cases)('%s is told, with what mends it', (code, over) => {
  const view = aView('beta');
  const { problems } = plan({ ...view, local: { ...view.local, look: { ...standby, ...over } } });
  const problem = problems.find((one) => one.code === code);
  expect(problem?.what).toMatch(/\w/);
  expect(textOf(problem?.fix ?? null)).toMatch(/\w/);
});

test('a slot to stream through is set by the agent itself where it configures the server', () => {
  const { local } = aView('beta');
  const look = { ...standby, settings: { ...settings, primarySlotName: '' } };
  const codes = (useSlots: boolean | null) => {
    const self = aSelf('beta', { ha: 'manage', managed: aManagedSelf({ useSlots }) });
    return problemsOf(aView('beta', { self, local: { ...local, look } })).map(({ code }) => code);
  };
  expect(codes(null)).not.toContain('primary_slot_name');
  expect(codes(false)).toContain('primary_slot_name');
});

test('what the slot of a member keeps that streams elsewhere now is the business of the agent', () => {
  const { local } = aView('beta');
  const look = { ...standby, slots: [aPhysicalSlot({ name: 'alpha', active: false })] };
  const codes = (ha: 'manage' | 'observe') => {
    const self = aSelf('beta', { ha, managed: ha === 'manage' ? aManagedSelf() : null });
    return problemsOf(aView('beta', { self, local: { ...local, look } })).map(({ code }) => code);
  };
  expect(codes('manage')).not.toContain('idle_slot_xmin');
  expect(codes('observe')).toContain('idle_slot_xmin');
});

test('a physical slot that is in use, or that holds nothing, is no problem', () => {
  const others = [
    aPhysicalSlot({ name: 'gamma' }),
    aPhysicalSlot({ name: 'delta', active: false, xmin: null, catalogXmin: null }),
  ];
  expect(codesOf('beta', { ...standby, slots: [aLogicalSlot(), ...others] })).toEqual([]);
});

test('a configuration that is used but for some values is told apart from one that is not used', () => {
  const told = (value: typeof defaultConfig | null) => {
    const config = { ...aKey(defaultConfig), value, problem: 'ttl is 1' };
    const view = aView('beta', { consul: { contact: { kind: 'good', atMs: 0 }, keys: someKeys({ config }) } });
    return plan(view).problems.find(({ code }) => code === 'config_invalid');
  };
  expect(told(defaultConfig)).toMatchObject({
    severity: 'warning',
    what: expect.stringContaining('in effect, but') as string,
  });
  expect(told(null)).toMatchObject({ severity: 'error', what: expect.stringContaining('is invalid') as string });
});
