import { expect, test } from 'vitest';
import { examine, withCommand } from '../../../src/commands/doctor/doctor.ts';
import { plan } from '../../../src/agent/plan/plan.ts';
import type { DynamicConfig } from '../../../src/domain/config.ts';
import { aConfig, statusKey, withKeys } from '../../support/situations.ts';
import { aStandbyLook, aView } from '../../support/turns.ts';

const undeclared = { slots: new Map() };
const noSlot = { status: statusKey({ logical: new Map() }) };

async function templateFindings(
  config: DynamicConfig,
  keys: Parameters<typeof withKeys>[1] = noSlot,
  versionNum = 160_014,
) {
  const local = { ...aView('beta').local, look: aStandbyLook({ versionNum, slots: [] }) };
  const view = withKeys('beta', keys, { config, local });
  const findings = await examine({ view, plan: plan(view) }, new AbortController().signal);
  return findings.filter(({ subject }) => subject === 'template');
}

test('while there is no slot, doctor names template_databases, without a warning', async () => {
  const findings = (await templateFindings(aConfig(undeclared))).map(withCommand);
  expect(findings).toMatchObject([{ member: null, state: 'ok', fix: null }]);
  expect(findings[0]?.found).toContain('failover_slots.template_databases');
});

test('it says nothing where the setting would change nothing', async () => {
  expect(await templateFindings(aConfig(undeclared), {}), 'there is a slot').toEqual([]);
  expect(await templateFindings(aConfig()), 'a slot is declared').toEqual([]);
  expect(await templateFindings(aConfig(undeclared, { templateDatabases: ['postgres'] }))).toEqual([]);
  expect(await templateFindings(aConfig(undeclared, { method: 'file_copy' }))).toEqual([]);
  expect(await templateFindings(aConfig(undeclared, { synchronizeSlotNames: [] }))).toEqual([]);
  expect(await templateFindings(aConfig(undeclared), noSlot, 150_018)).toEqual([]);
});
