import { chown, copyFile, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { isWalFile } from '../../src/postgres/files/data-directory.ts';
import { dropsOf } from '../../src/report/summaries/slot-drops.ts';
import type { SandboxMember } from '../sandbox/cluster.ts';
import { timeoutMs, untilLeads, untilReady, untilVerdict } from '../support/cluster-state.ts';
import { oneStandby, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

const { major } = (await completePostgres()).at(-1)!;
const slots = {
  orders: { type: 'logical', database: 'postgres', plugin: 'test_decoding' },
  backup: { type: 'physical' },
};

/** Gives a stopped standby the finished WAL files, as an archive would. */
async function shipWal(
  { server: from }: SandboxMember,
  { server: to }: SandboxMember,
  shipped: Set<string>,
): Promise<void> {
  const [current] = await from.query<{ name: string }>('select pg_walfile_name(pg_current_wal_insert_lsn()) as name');
  const { uid, gid } = await stat(to.dataDir);
  for (const name of await readdir(join(from.dataDir, 'pg_wal'))) {
    if (!isWalFile(name) || name >= current!.name || shipped.has(name)) continue;
    shipped.add(name);
    await copyFile(join(from.dataDir, 'pg_wal', name), join(to.dataDir, 'pg_wal', name));
    await chown(join(to.dataDir, 'pg_wal', name), uid, gid);
  }
}

describe(`invalidated physical slots, PostgreSQL ${major}`, { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({ members: oneStandby, ha: 'manage', major, dynamicConfig: { slots } });

  test('protect nothing, and are replaced', async () => {
    const [alpha, beta] = [cluster().member('alpha'), cluster().member('beta')];
    const untilPhysical = (status: string): Promise<unknown> =>
      eventually(
        async () => {
          const rows = await alpha.server.query(
            `select from pg_replication_slots where slot_type = 'physical' and wal_status = $1`,
            [status],
          );
          return rows.length === 2;
        },
        { what: `both physical slots to be ${status}`, timeoutMs },
      );
    await alpha.agent.start();
    await untilLeads(cluster(), 'alpha');
    await beta.agent.start();
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const config = JSON.parse((await cluster().read()).configText ?? '{}') as Record<string, unknown>;
    // Until PostgreSQL 15, streaming makes the slot valid again, so there is no state in between to observe.
    if (major >= 16) await cluster().configure({ ...config, ignore_slots: [{ name: 'beta' }] });
    await beta.agent.stop();
    const shipped = new Set<string>();
    await alpha.server.alterSystem({ max_slot_wal_keep_size: '64MB' });
    await eventually(
      async () => {
        await alpha.server.query(`select pg_logical_emit_message(true, 'test', ''), pg_switch_wal()`);
        await shipWal(alpha, beta, shipped);
        await alpha.server.query('checkpoint');
        await alpha.server.query(`select pg_replication_slot_advance('orders', pg_current_wal_lsn())`);
        const lost = `select from pg_replication_slots where slot_name = 'beta' and wal_status = 'lost'`;
        return (await alpha.server.query(lost)).length === 1;
      },
      { what: 'the invalidation', timeoutMs },
    );

    await beta.agent.start();
    if (major === 16 || major === 17) await untilWhole(cluster());
    if (major >= 16) await untilVerdict(cluster(), 'beta', 'orders', 'not_ready', /slot beta on alpha is invalidated/);
    await cluster().configure(config);
    await untilPhysical('reserved');
    await untilWhole(cluster());
    await untilReady(cluster(), ['orders'], ['beta'], 'alpha');
    const drops = dropsOf(await cluster().read()).map(({ slot }) => slot);
    expect(drops.filter((slot) => major >= 16 || slot !== 'beta')).toEqual(
      major >= 16 ? ['backup', 'beta'] : ['backup'],
    );
  });
});
