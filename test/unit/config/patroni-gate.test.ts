import { describe, expect, test } from 'vitest';
import { clusterFindings } from '../../../src/commands/doctor/checkup.ts';
import { patroniGateFindings } from '../../../src/commands/doctor/gate-checkup.ts';
import { decodeDynamicConfig, type Reader } from '../../../src/config/dynamic.ts';
import { onlyCommandOf } from '../../../src/domain/hints/hint.ts';
import { aKey, aPrimaryLook, aView, someKeys } from '../../support/turns.ts';

const gated = { synchronous_mode: true, manage_synchronized_standby_slots: true };
const decode = (document: object, reader: Reader) => decodeDynamicConfig(JSON.stringify(document), reader);

describe('manage_synchronized_standby_slots beside Patroni', () => {
  const { config, problems } = decode(gated, 'beside');

  function onPrimary(synchronizedStandbySlots: readonly string[] | null) {
    const look = aPrimaryLook({ settings: { ...aPrimaryLook().settings, synchronizedStandbySlots } });
    const view = aView('alpha', { config, local: { ...aView('alpha').local, look } });
    return patroniGateFindings(view);
  }

  test('is not called ineffective', () => {
    expect(problems).toEqual([]);
    const findings = clusterFindings(someKeys({ config: aKey(config), patroniCandidates: new Map() }));
    expect(findings.find(({ subject }) => subject === 'gate')?.found).toMatch(/^left to Patroni/);
    expect(onPrimary(['beta'])).toMatchObject([{ state: 'ok', found: 'beta' }]);
  });

  test.each([[[]], [null]])("is a warning if the primary's list is %j", (list) => {
    expect(onPrimary(list)).toMatchObject([{ state: 'warning' }]);
  });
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
  ])('is no warning with %j', (change) => {
    expect(decode({ ...gated, ...change }, 'manage').problems).toEqual([]);
  });
});
