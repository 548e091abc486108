import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { agentSettings } from '../../../src/agent/ports.ts';
import { initialView } from '../../../src/agent/view/fold.ts';
import { effectiveCommands } from '../../../src/cluster/commands.ts';
import { formatAddress } from '../../../src/config/address.ts';
import { type AgentConfig, decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import type { DynamicConfig } from '../../../src/domain/config.ts';
import { defaultsOfMajor } from '../../../src/domain/standby-minimums.ts';
import { clusterPostgresOf } from '../../../src/manage/plan/cluster-postgres.ts';
import { wantedServerPlan } from '../../../src/manage/plan/server-plan.ts';
import { settingsOfMajor } from '../../../src/postgres/conf/conf-text.ts';
import { run } from '../../sandbox/run.ts';
import { fetchPatroni } from './fetch.ts';
import type { GeneratedConfig } from './generated-configs.ts';

/** What a member would do with a configuration, by Patroni's names. */
export type Meaning = Readonly<Record<string, unknown>> & { readonly parameters: Readonly<Record<string, string>> };
export type Reading = { readonly meaning: Meaning } | { readonly refused: string };

export interface Readings {
  readonly ours: Reading;
  readonly original: Reading;
  /** Patroni's reading with the cluster configuration that slotkeeper would store in Consul; null = we refuse the file. */
  readonly stored: Reading | null;
}

/** Reads every configuration with both programs. One Python process reads all of them. */
export async function readWithBoth(configs: readonly GeneratedConfig[], folder: string): Promise<readonly Readings[]> {
  const ours = configs.map(ourReading);
  const input = join(folder, 'configs.json');
  await writeFile(input, JSON.stringify(configs.map((config, index) => ({ ...config, stored: ours[index]!.stored }))));
  const { python, modules } = await fetchPatroni();
  const script = fileURLToPath(new URL('read-configs.py', import.meta.url));
  const env = { PYTHONPATH: modules, PYTHONDONTWRITEBYTECODE: '1', PYTHONUTF8: '1' };
  const theirs = JSON.parse(await run(python, [script, input], { env, timeoutMs: 500_000 })) as Omit<
    Readings,
    'ours'
  >[];
  return theirs.map((readings, index) => ({ ...readings, ours: ours[index]!.reading }));
}

function ourReading({ text, env }: GeneratedConfig): { readonly reading: Reading; readonly stored: string | null } {
  const loaded = decodeAgentConfig(text, env, [['--ha', ['ha'], 'manage']]);
  if ('problems' in loaded)
    return { reading: { refused: loaded.problems.map(({ what }) => what).join('\n') }, stored: null };
  const stored = loaded.config.managed?.bootstrap?.dcs ?? '{}';
  const { config, problems } = decodeDynamicConfig(stored, 'manage');
  if (config === null) return { reading: { refused: problems.map(({ what }) => what).join('\n') }, stored: null };
  return { reading: { meaning: meaningOf(loaded.config, config) }, stored };
}

function meaningOf(file: AgentConfig, cluster: DynamicConfig): Meaning {
  const { self, keys } = agentSettings(file, '0.0.0');
  const view = { ...initialView(self, 0, 0), config: cluster };
  const postgresql = clusterPostgresOf(view, cluster);
  const { consul, restapi, tags } = file;
  const { lead } = cluster;
  const { user, password } = file.postgresql.credentials;
  const { callbacks, prePromote } = effectiveCommands(self.managed?.commands ?? {}, lead);
  const slots = [...cluster.slots].map(
    ([name, slot]) => [name, slot.type === 'logical' ? `${slot.database} ${slot.plugin}` : slot.type] as const,
  );
  return {
    name: file.name,
    keys: keys.prefix,
    consul: `${consul.scheme}://${formatAddress(consul)}`,
    token: consul.token,
    service_tags: [...consul.serviceTags].sort(),
    register_service: consul.registerService,
    restapi: `${restapi.listen.host.replace('*', '')} ${restapi.listen.port}`,
    restapi_auth: restapi.authentication && `${restapi.authentication.username}:${restapi.authentication.password}`,
    superuser: `${user} ${password ?? ''}`,
    nofailover: tags.nofailover,
    nosync: tags.nosync,
    nostream: tags.nostream,
    clonefrom: tags.clonefrom,
    noloadbalance: tags.raw['noloadbalance'] === true,
    failover_priority: tags.failoverPriority,
    sync_priority: tags.syncPriority,
    ttl: cluster.ttl,
    loop_wait: cluster.loopWait,
    retry_timeout: cluster.retryTimeout,
    pause: cluster.pause,
    synchronous_mode: lead.synchronousMode,
    quorum: lead.quorumCommit === true,
    synchronous_mode_strict: lead.synchronousModeStrict,
    failsafe_mode: lead.failsafeMode,
    check_timeline: lead.checkTimeline,
    standby_cluster: lead.standbyCluster !== null,
    synchronous_node_count: lead.synchronousNodeCount,
    maximum_lag_on_failover: lead.maximumLagOnFailoverBytes,
    maximum_lag_on_syncnode: lead.maximumLagOnSyncnodeBytes,
    primary_start_timeout: lead.primaryStartTimeout,
    primary_stop_timeout: lead.primaryStopTimeout,
    member_slots_ttl: lead.memberSlotsTtl,
    use_slots: postgresql.useSlots,
    use_pg_rewind: postgresql.usePgRewind,
    remove_data_directory_on_rewind_failure: postgresql.removeDataOnRewindFailure,
    remove_data_directory_on_diverged_timelines: postgresql.removeDataOnDivergedTimelines,
    pg_hba: postgresql.hba,
    commands: Object.fromEntries(
      Object.entries({ ...callbacks, pre_promote: prePromote }).filter(([, command]) => command !== null),
    ),
    slots: Object.fromEntries(slots),
    parameters: settingsOfMajor({ ...defaultsOfMajor(17), ...wantedServerPlan(view, cluster).parameters }, 17),
  };
}
