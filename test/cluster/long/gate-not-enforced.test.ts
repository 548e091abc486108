import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { nativeSince } from '../../../src/slots/view/method.ts';
import { slotkeeperScript } from '../../sandbox/cluster.ts';
import { run } from '../../sandbox/run.ts';
import { untilAllRun, untilLeads, untilLogged, untilNoProblem, untilProblem } from '../../support/cluster-state.ts';
import { memberSlots, oneStandby, slotkeeper, useCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { postgresMajorsBefore } from '../../support/majors.ts';

/** Physical before logical where PostgreSQL has no setting for it and pg_failover_slots is not loaded: nobody is to rely on it. */
describe.each(postgresMajorsBefore(nativeSince))('a gate that nothing enforces, PostgreSQL %i', (major) => {
  const cluster = useCluster({
    major,
    members: oneStandby,
  });
  const alpha = () => cluster().member('alpha');
  const configure = (failoverSlots: Record<string, unknown>): Promise<void> =>
    cluster().configure({ loop_wait: 2, slots: memberSlots(cluster()), failover_slots: failoverSlots });

  test('is said by the agent, its log, the status, slots and doctor', async () => {
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await untilAllRun(cluster());
    await configure({ standby_slot_names: 'all' });
    await untilProblem(
      alpha(),
      'gate_not_enforced',
      new RegExp(`PostgreSQL ${major}.* cannot make them wait for standbys`),
    );
    await untilLogged([alpha()], /Problem: .* cannot make them wait for standbys/);
    await eventually(async () => (await cluster().read()).status?.value?.extras?.gate?.enforcedBy === null, {
      what: 'the status to say that nothing enforces it',
    });
    expect(await slotkeeper(alpha(), 'slots')).toContain('Gate: not enforced: the primary has neither');
    const doctor = await run(process.execPath, [slotkeeperScript(), 'doctor', alpha().agent.configFile]);
    expect(doctor).toMatch(/warning gate_not_enforced: .*\n *fix: add pg_failover_slots .* upgrade to PostgreSQL 17/);
  });

  test('is no problem any more when it is not asked for', async () => {
    await configure({});
    await untilNoProblem(alpha(), 'gate_not_enforced');
  });
});
