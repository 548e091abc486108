import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { timeoutMs, untilNoProblem, untilProblem } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { primaryByRest, untilStandbysAreSynchronous, untilWhole } from '../support/managed-cluster.ts';

const [postgres] = await completePostgres();
const postgresql = (workMem: string) => ({
  parameters: { archive_mode: 'on', archive_command: 'true', work_mem: workMem },
});
const good = { synchronous_mode: true, postgresql: postgresql('5MB') };

describe('errors in the cluster configuration', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major: postgres!.major, dynamicConfig: good });
  let name = '';
  let before: unknown;
  const leader = () => cluster().member(name);
  const durability = () =>
    leader().server.query(
      `select current_setting('synchronous_standby_names') as standbys, current_setting('archive_command') as archive,
              pg_postmaster_start_time() as started`,
    );
  const untilWorkMem = (value: string) =>
    eventually(
      async () => (await leader().server.query<{ work_mem: string }>('show work_mem'))[0]?.work_mem === value,
      {
        what: `work_mem = ${value}`,
        timeoutMs,
      },
    );

  test('a misspelled key keeps its last good value, and other changes take effect', async () => {
    await cluster().startAgents();
    name = await untilWhole(cluster());
    await untilStandbysAreSynchronous(cluster());
    before = await durability();
    await cluster().configure({ synchronus_mode: true, postgresql: postgresql('6MB') });
    await untilWorkMem('6MB');
    await untilProblem(leader(), 'config_invalid', /did you mean synchronous_mode/);
    expect(await durability()).toEqual(before);
  });

  test('an invalid slot entry is reported, and other changes take effect', async () => {
    await cluster().configure({ ...good, slots: { orders: { type: 'logical' } }, postgresql: postgresql('7MB') });
    await untilWorkMem('7MB');
    await untilProblem(leader(), 'config_invalid', /slots\.orders\.plugin is missing/);
    expect(await durability()).toEqual(before);
  });

  test('an emptied configuration is restored', async () => {
    await cluster().configure({});
    await eventually(async () => (await cluster().read()).config?.value?.lead.synchronousMode, {
      what: 'the restored configuration',
      timeoutMs,
    });
    expect(await durability()).toEqual(before);
  });

  test('an agent that takes over under an invalid configuration changes no setting', async () => {
    const invalid = { ...good, check_timeline: 'perhaps' };
    await cluster().configure(invalid);
    await slotkeeper(leader(), 'pause', '--wait');
    await leader().agent.stop();
    // Patroni leaves this copy behind.
    await writeFile(join(leader().server.dataDir, 'patroni.dynamic.json'), JSON.stringify(invalid));
    await leader().agent.start();
    await eventually(
      async () =>
        (await primaryByRest(cluster())) === leader().server.connUrl() &&
        (await cluster().read()).members.get(name)?.value?.extras?.problems.includes('config_unknown'),
      { what: 'the primary to lead without a configuration', timeoutMs },
    );
    await expect(slotkeeper(leader(), 'resume')).rejects.toThrow(/stays paused[^]*check_timeline/);
    expect(await durability()).toEqual(before);

    await slotkeeper(leader(), 'edit-config', '--force', '--set', 'check_timeline=false');
    await slotkeeper(leader(), 'resume', '--wait');
    await untilNoProblem(leader(), 'config_invalid');
    await untilWorkMem('5MB');
    expect(await durability()).toEqual(before);
  });
});
