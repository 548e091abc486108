import { describe, expect, test } from 'vitest';
import { clusterFindings } from '../../../src/commands/doctor/checkup.ts';
import { patroniGateFindings } from '../../../src/commands/doctor/gate-checkup.ts';
import { decodeDynamicConfig, type Reader } from '../../../src/config/dynamic.ts';
import { onlyCommandOf, stepsOf } from '../../../src/domain/hints/hint.ts';
import type { Slot } from '../../../src/domain/slot.ts';
import { strictPlaceholder } from '../../../src/domain/synchronous.ts';
import { foreignGateFix, gateProblems } from '../../../src/slots/plan/standby-gate-problems.ts';
import { aKey, aLogicalSlot, aPrimaryLook, aView, someKeys } from '../../support/turns.ts';

const gated = { synchronous_mode: true, manage_synchronized_standby_slots: true };
const decode = (document: object, reader: Reader) => decodeDynamicConfig(JSON.stringify(document), reader);

describe('manage_synchronized_standby_slots beside Patroni', () => {
  const declared = { slots: { orders: { database: 'postgres', plugin: 'pgoutput' } } };
  const { config, problems } = decode({ ...gated, failover_slots: declared }, 'beside');

  function onPrimary(
    synchronizedStandbySlots: readonly string[] | null,
    synchronousStandbyNames = 'beta',
    slots: readonly Slot[] = [aLogicalSlot({ name: 'orders', failover: true })],
  ) {
    const settings = { ...aPrimaryLook().settings, synchronizedStandbySlots, synchronousStandbyNames };
    const look = aPrimaryLook({ settings, slots });
    const view = aView('alpha', { config, local: { ...aView('alpha').local, look } });
    const problems = gateProblems(view).map(({ code, severity, what }) => ({ code, state: severity, found: what }));
    return [...patroniGateFindings(view), ...problems];
  }

  test('is not called ineffective', () => {
    expect(problems).toEqual([]);
    const findings = clusterFindings(someKeys({ config: aKey(config), patroniCandidates: new Map() }));
    expect(findings.find(({ subject }) => subject === 'gate')?.found).toMatch(/^left to Patroni/);
    expect(onPrimary(['beta'])).toMatchObject([{ state: 'ok', found: 'beta' }]);
  });

  test.each([[[]], [null]])("affects the health if the primary's list is %j", (list) => {
    expect(onPrimary(list)).toMatchObject([{ code: 'gate_not_enforced', state: 'warning' }]);
  });

  test('is a warning of doctor alone while no standby is synchronous', () => {
    expect(onPrimary([], '')).toMatchObject([{ subject: 'synchronized_standby_slots', state: 'warning' }]);
  });

  test('compares the list with the slots of the synchronous standbys', () => {
    expect(onPrimary(['beta', 'db_3'], 'ANY 1 (beta,"DB-3")')).toMatchObject([{ state: 'ok' }]);
    const [finding] = onPrimary(['beta'], '2 (beta,gamma)');
    expect(finding?.state).toBe('warning');
    expect(finding?.found).toMatch(/synchronous standbys: gamma$/);
  });

  test('is not overridden by the advice for a list that stalls consumers', () => {
    const block = { code: 'gate_blocks', setting: 'synchronized_standby_slots', slots: ['beta'] } as const;
    const stepsWith = (over: object) => stepsOf(foreignGateFix(aView('alpha', over), aPrimaryLook(), block));
    expect(stepsWith({ config })).toEqual([]);
    expect(stepsWith({})[0]?.name).toBe('alterSystem');
  });

  test('is a warning while strict mode has no standby', () => {
    const [finding] = onPrimary([strictPlaceholder], strictPlaceholder);
    expect(finding?.state).toBe('warning');
    expect(finding?.found).toContain('no synchronous standby');
  });

  test('is a warning for a slot without failover, whose consumer does not wait', () => {
    const [finding] = onPrimary(['beta'], 'beta', [aLogicalSlot({ name: 'orders', failover: false })]);
    expect(finding).toMatchObject({ code: 'gate_not_enforced', state: 'warning' });
    expect(finding?.found).toContain('consumers of orders can get ahead');
  });

  test.each([{ postgresql: { use_slots: false } }, { standby_cluster: { host: 'far' } }])(
    'is not left to a Patroni that ignores it, with %j',
    (change) => {
      const keys = someKeys({
        config: aKey(decode({ ...gated, ...change }, 'beside').config),
        patroniCandidates: new Map(),
      });
      expect(clusterFindings(keys).find(({ subject }) => subject === 'gate')?.found).toMatch(/^not enforced/);
    },
  );
});

describe('manage_synchronized_standby_slots with ha: manage', () => {
  test.each([true, 'quorum'])('is a warning that affects the health, with synchronous_mode: %s', (mode) => {
    const { config, problems, isHarmless } = decode({ ...gated, synchronous_mode: mode }, 'manage');
    expect(config).not.toBeNull();
    expect(isHarmless).toBe(false);
    expect(problems).toMatchObject([{ code: 'config_unused', severity: 'warning' }]);
    expect(problems[0]?.what).toContain('consumers can receive changes that a failover loses');
    expect(onlyCommandOf(problems[0]!.fix)).toBe('slotkeeper edit-config --set failover_slots.standby_slot_names=all');
  });

  test.each([
    { failover_slots: { standby_slot_names: 'all' } },
    { manage_synchronized_standby_slots: false },
    { synchronous_mode: false },
    { postgresql: { use_slots: false } },
  ])('is no warning with %j', (change) => {
    expect(decode({ ...gated, ...change }, 'manage').problems).toEqual([]);
  });
});
