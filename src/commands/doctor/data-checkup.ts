import { join } from 'node:path';
import { foreignProblems } from '../../agent/plan/problems.ts';
import { step } from '../../domain/hints/steps.ts';
import { clusterPostgresOf } from '../../manage/plan/cluster-postgres.ts';
import { isShared } from '../../manage/plan/server-plan.ts';
import { settingsIn } from '../../postgres/conf/conf-text.ts';
import { systemIdentifierIn } from '../../postgres/files/control-data.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { textOf } from '../../postgres/files/durable-file.ts';
import { configOf } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { type Finding, findingOf } from './checkup.ts';

/** What only the files in the data directory show. Other findings report a directory that cannot be read. */
export async function dataFindings(view: View, dataDir: string): Promise<readonly Finding[]> {
  // Patroni exits without starting a server of another cluster.
  const identifier =
    view.local.look === null ? await systemIdentifierIn(dataDirectory(dataDir)).catch(() => null) : null;
  const altered = settingsIn((await textOf(join(dataDir, 'postgresql.auto.conf')).catch(() => null)) ?? '');
  return [
    ...foreignProblems(view, identifier).map((problem) => findingOf(view.self.name, problem)),
    ...overriddenFindings(view, altered),
  ];
}

/** The agent itself sets these with ALTER SYSTEM. */
const altersItself =
  /^(hot_standby_feedback|wal_keep_size|sync_replication_slots|synchronized_standby_slots|pg_failover_slots\..*)$/;

/** The parameters of the cluster configuration that have no effect here. Their values may be secrets. */
function overriddenFindings(view: View, altered: ReadonlyMap<string, string>): readonly Finding[] {
  const config = configOf(view);
  if (view.self.managed === null || config === null) return [];
  const finding = { member: view.self.name, subject: 'parameters' };
  const { parameters } = clusterPostgresOf(view, config);
  return Object.entries(config.lead.postgresql.parameters).flatMap(([name, value]): readonly Finding[] => {
    const key = name.toLowerCase();
    if ((altered.get(key) ?? value) !== value && !altersItself.test(key)) {
      const found = `ALTER SYSTEM overrides the cluster's ${name}`;
      const fix = step.resetSystem(view.self.name, key);
      return [{ ...finding, state: 'warning', found, fix }];
    }
    const isOwn = view.self.managed?.parameters[name] !== undefined && parameters[name] !== value && !isShared(name);
    return isOwn
      ? [{ ...finding, state: 'ok', found: `the agent's file overrides the cluster's ${name}`, fix: null }]
      : [];
  });
}
