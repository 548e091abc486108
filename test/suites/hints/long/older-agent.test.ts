import { beforeAll, describe, expect, test } from 'vitest';
import { untilProblem, untilSlots } from '../../../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../../../support/cluster.ts';
import { followHint, untilFinding } from '../../../support/hints/follow.ts';
import { markRow, orders } from '../../../support/hints/rows.ts';
import { untilStandbysAreSynchronous, untilWhole } from '../../../support/managed-cluster.ts';
import { agentOf } from '../../upgrade/agent-of.ts';

/** The last release that knows neither quorum commit nor slot keys. */
const release = '8279f3e';

describe('hints about a member that runs an older release, with ha: manage', () => {
  const cluster = useCluster({ major: 17, members: oneStandby, ha: 'manage', dynamicConfig: { slots: { orders } } });
  const alpha = () => cluster().member('alpha');
  const beta = () => cluster().member('beta');
  const set = (change: string): Promise<string> => slotkeeper(alpha(), 'edit-config', '--force', '--set', change);

  beforeAll(async () => {
    const older = await agentOf(release);
    await alpha().agent.start();
    await untilWhole(cluster(), ['alpha']);
    await beta().agent.start(older);
    await untilWhole(cluster());
    await untilSlots(alpha().server, { has: ['orders'] });
    await markRow(cluster());
  }, 600_000);

  test('quorum_unsupported: plain synchronous mode replaces quorum commit', async () => {
    await set('synchronous_mode=quorum');
    await followHint(cluster(), { steps: ['configureManaged'], at: 'alpha', subject: 'quorum_unsupported' });
    expect(await untilStandbysAreSynchronous(cluster())).toEqual(['beta']);
  });

  test('slot_keys_unsupported: the member is gone for good, and is forgotten', async () => {
    await set('synchronous_mode=false');
    await cluster().consul.request('PUT', `/v1/kv/${cluster().keys.config}/slots/keyed`, JSON.stringify(orders));
    await untilProblem(alpha(), 'slot_keys_unsupported');
    await beta().agent.stop();
    await untilFinding(alpha(), 'missing');
    await followHint(cluster(), {
      steps: ['forgetMember'],
      at: 'alpha',
      subject: 'slot_keys_unsupported',
      found: /no effect: .*keyed/,
    });
    await untilSlots(alpha().server, { has: ['keyed'] });
  });
});
