import { describe, expect, test } from 'vitest';
import type { PhysicalSlot } from '../../../../src/domain/slot.ts';
import { physicalReports } from '../../../../src/slots/plan/status.ts';
import { protectionOf } from '../../../../src/slots/view/chain.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, withLead } from '../../../support/lead.ts';
import { withDropsRecorded } from '../../../support/recorded-drops.ts';
import { actionsOf, statusKey, withKeys } from '../../../support/situations.ts';
import { aLogicalSlot, aPhysicalSlot, aPrimaryLook, nowMs } from '../../../support/turns.ts';

const invalid = (name: string, over: Partial<PhysicalSlot> = {}): PhysicalSlot =>
  aPhysicalSlot({ name, active: false, walStatus: 'lost', invalidation: 'wal_removed', ...over });
const declared = leadConfig({}, { slots: new Map([['backup', { type: 'physical' }]]) });
const on = (member: string, slot: PhysicalSlot, config = declared): View =>
  managed(member, { config, look: { slots: [aLogicalSlot(), slot] } });

describe('an invalidated physical slot', () => {
  test.each([
    ['of a member', 'alpha', invalid('beta')],
    ['that is in use', 'alpha', invalid('beta', { active: true })],
    ['that timed out', 'alpha', invalid('beta', { invalidation: 'idle_timeout' })],
    ['that is declared', 'alpha', invalid('backup')],
    ['of a member, on a standby', 'beta', invalid('alpha', { active: true })],
    ['that is declared, on a standby', 'beta', invalid('backup')],
  ])('is replaced: one %s', (_, member, slot) => {
    const view = member === 'alpha' ? withDropsRecorded(on(member, slot)) : on(member, slot);
    expect(actionsOf(view, 'drop_slot')).toMatchObject([{ slot: slot.name, ifInvalidated: true }]);
  });

  test.each([
    ['the cluster is paused', on('alpha', invalid('beta'), leadConfig({}, { pause: true }))],
    ['it is ignored', on('alpha', invalid('beta'), leadConfig({}, { ignoreSlots: [{ name: 'beta' }] }))],
    ['it belongs to somebody else', on('alpha', invalid('other'))],
    ['its member is absent', withLead(on('alpha', invalid('away')), { memberSlots: new Map([['away', nowMs]]) })],
    ['only its status says so', on('alpha', aPhysicalSlot({ name: 'beta', active: false, walStatus: 'lost' }))],
  ])('is kept if %s', (_, view) => {
    expect(actionsOf(withDropsRecorded(view), 'drop_slot')).toEqual([]);
  });

  test('protects nothing, also for an older agent that reads only its catalog_xmin', () => {
    const physical = physicalReports(aPrimaryLook({ slots: [invalid('beta', { active: true, catalogXmin: 700 })] }));
    expect(physical.get('beta')?.catalogXmin).toBeNull();
    expect(protectionOf(withKeys('beta', { status: statusKey({ physical }) }), 700)).toMatchObject({
      why: { code: 'link_invalidated', slot: 'beta', upstream: 'alpha' },
    });
  });
});
