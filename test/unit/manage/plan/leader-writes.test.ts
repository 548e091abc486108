import { expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { laneOf } from '../../../../src/domain/action-table.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aRequest, leadConfig, managed, managedKeys } from '../../../support/lead.ts';
import { declared } from '../../../support/situations.ts';
import { aPhysicalSlot, aStatus } from '../../../support/turns.ts';

const config = leadConfig({ synchronousMode: true, failsafeMode: true }, { slots: new Map([['orders', declared]]) });

/** What the plan asks of the lane in which the leader writes, the first of which is begun. */
const writesOf = (view: View): readonly string[] =>
  plan(view)
    .actions.filter((action) => laneOf(action) === 'consul:leader')
    .map(({ kind }) => kind);

test('the leader writes its keys in a fixed order', () => {
  const keys = managedKeys({
    ...{ terms: null, sync: null, failsafe: null, config: null, initialize: null, slotHistory: null, status: null },
    failover: aRequest({ candidate: 'alpha' }),
  });
  const history = { timeline: 1, switches: [{ timeline: 1, lsn: 0x2000n, reason: '' }] };
  const view = managed('alpha', {
    ...{ config, keys, look: { slots: [aPhysicalSlot()] } },
    local: { history },
    lead: { data: { savedConfig: { text: '{"ttl":30}' } } },
  });
  // The slot that is declared is gone.
  const leader = { ...view, memory: { ...view.memory, lastStatus: aStatus() } };
  expect(writesOf(leader)).toEqual([
    ...['publish_terms', 'publish_sync', 'publish_failsafe', 'publish_config', 'clear_failover'],
    ...['publish_slot_history', 'publish_initialize', 'publish_history', 'publish_status'],
  ]);
});
