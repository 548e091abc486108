import { resolve } from 'node:path';
import { agentSettings, holdManagedData, managedServerSettings } from '../../agent/ports.ts';
import { refuseNewerKeys } from '../../cluster/newer-keys.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { workOn } from '../../manage/postgres/conf/work-on.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { refuseNewerFiles } from '../../postgres/files/newer-files.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { type ClusterReading, withCluster } from '../cluster.ts';
import type { ExitCode } from '../exit-code.ts';
import { ConfigurationError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';
import { type HeldLead, holdLead } from './held-lead.ts';
import { noteOfScope, type Stage, stageOf, type UpgradeNote } from './postgres/upgrade-note.ts';
import { countingCluster } from './upgrade-keys.ts';

/** One member's server, the state of its scope in Consul, and what an earlier upgrade has left. */
export interface UpgradeScene {
  readonly config: AgentConfig;
  readonly reading: ClusterReading;
  readonly note: UpgradeNote | null;
  readonly stage: Stage;
}

/** Reads the agent's file and the scope's keys. Throws unless slotkeeper leads the cluster. */
export async function onUpgradeScene(
  options: AgentFileOptions,
  terminal: Terminal,
  act: (scene: UpgradeScene) => Promise<ExitCode>,
): Promise<ExitCode> {
  const config = await agentConfig(options, terminal);
  if (config.managed === null)
    throw new ConfigurationError(
      'slotkeeper does not manage the servers of this cluster; the upgrade requires ha: manage',
      [],
    );
  const access = { configFile: options.configFile, consul: null, scope: null, namespace: null, tokenFile: null };
  return withCluster(access, terminal, async (reading) => {
    refuseNewerKeys(reading.keys);
    await refuseNewerFiles(dataDirectory(resolve(config.postgresql.dataDir)));
    const initialize = reading.keys.initialize?.value ?? null;
    const note = await noteOfScope(resolve(config.postgresql.dataDir), initialize);
    return act({ config, reading, note, stage: stageOf(note, initialize) });
  });
}

/** The server, with its data and programs in other directories than in the agent's file. */
export async function workAt(
  config: AgentConfig,
  { dataDir, binDir }: { readonly dataDir: string; readonly binDir: string },
): Promise<ManagedContext> {
  const settings = managedServerSettings(config);
  if (settings === null) throw new Error('slotkeeper does not manage this server');
  const configDir = dataDir === resolve(settings.dataDir) ? settings.configDir : null;
  return workOn({ ...settings, dataDir, binDir, configDir });
}

/** Keeps agents from working on that data from now on. Throws when one does. */
export function holdData(config: AgentConfig, dataDir: string): Promise<void> {
  return holdManagedData({ ...config, postgresql: { ...config.postgresql, dataDir } });
}

/**
 * Works on the leader's server instead of its agent. Meanwhile no agent can start on these data directories, and no
 * other member can lead. Throws while an agent runs there.
 */
export async function insteadOfAgent<T>(
  {
    config,
    reading,
    note,
    stage,
  }: Omit<UpgradeScene, 'reading'> & { readonly reading: Pick<ClusterReading, 'consul' | 'names'> },
  dataDirs: readonly string[],
  terminal: Pick<Terminal, 'err'>,
  work: (lead: HeldLead) => Promise<T>,
): Promise<T> {
  for (const dataDir of dataDirs) {
    await holdData(config, dataDir).catch((cause: unknown) => {
      const what =
        'the agent of this member is running; stop it and try again. While the cluster is paused, its server keeps running';
      throw new Error(what, { cause });
    });
  }
  const { sessionNode: node } = agentSettings(config, programVersion());
  const lead = await holdLead(reading, { member: config.name, node }, terminal);
  try {
    // A request of a killed command may have reached Consul only now. No other can follow, because that command's session is gone.
    if (stageOf(note, await countingCluster(reading)) !== stage)
      throw new Error('a change by an earlier command has only now taken effect; run the same command again');
    return await work(lead);
  } finally {
    await lead.release();
  }
}
