import { describe, test } from 'vitest';
import { memberSlots } from '../../support/cluster.ts';
import { untilLeads, untilReady } from '../../support/cluster-state.ts';
import { logicalSlot, two, useInstallation } from './installation.ts';

const hostileDefaults = {
  default_transaction_isolation: 'serializable',
  default_transaction_read_only: true,
  default_transaction_deferrable: true,
  datestyle: 'SQL, DMY',
  intervalstyle: 'sql_standard',
  bytea_output: 'escape',
  extra_float_digits: 0,
  timezone: 'Australia/Lord_Howe',
};

/** Under `serializable` a hot standby refuses every statement of a session that does not ask for another level. */
describe.each([15, 17])('defaults for all sessions that people set, PostgreSQL %i', (major) => {
  const cluster = useInstallation({ members: two, major });

  test('a slot becomes ready on the standby as ever', async () => {
    // After the sandbox has set the servers up, whose own sessions would fail, too.
    for (const { server } of cluster().members.values()) await server.alterSystem(hostileDefaults);
    await cluster().startAgents();
    await untilLeads(cluster(), 'alpha');
    await cluster().configure({ slots: { ...memberSlots(cluster()), orders: logicalSlot } });
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
  });
});
