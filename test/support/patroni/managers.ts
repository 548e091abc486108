// Starts Patroni or slotkeeper as the manager of a member's server, and replaces the one with the other.

import type { SandboxMember } from '../../sandbox/cluster.ts';
import { twoStandbys, type ClusterUnderTest, type UsedOptions } from '../cluster.ts';
import { untilWhole } from '../managed-cluster.ts';
import { editFile } from '../member-file.ts';
import { refereeOf } from '../verdict/referee.ts';
import { patroniOf, writeCommonFile, type Manager } from './agent.ts';
import { fetchPatroni } from './fetch.ts';

export type Kind = 'patroni' | 'slotkeeper';

const lastStarted = new WeakMap<SandboxMember, Manager>();

/** Three members without data, whose files and folders suit both managers. */
export function forBothManagers(dynamicConfig: Readonly<Record<string, unknown>>, major = 15): UsedOptions {
  return { ha: 'manage', members: twoStandbys, major, agentUser: 'server', dynamicConfig };
}

/** Stops the member's present manager gracefully, if it has one, and sets `ha`, the only line in which their files differ. */
export async function startManager(cluster: ClusterUnderTest, name: string, kind: Kind): Promise<void> {
  const member = cluster.member(name);
  await lastStarted.get(member)?.stop();
  await writeCommonFile(member);
  await editFile(member, (file) => {
    if (kind === 'slotkeeper') file.ha = 'manage';
    else delete file.ha;
  });
  const manager = kind === 'patroni' ? patroniOf(cluster.sandbox, await fetchPatroni(), member) : member.agent;
  lastStarted.set(member, manager);
  await manager.start();
}

/** The first member bootstraps the cluster and leads it. From then on the referee tries to write on every server. */
export async function startManagers(cluster: ClusterUnderTest, kinds: readonly Kind[]): Promise<void> {
  for (const [index, name] of [...cluster.members.keys()].entries()) {
    await startManager(cluster, name, kinds[index] ?? 'slotkeeper');
    if (index === 0) await untilWhole(cluster, [name]);
  }
  await untilWhole(cluster);
  refereeOf(cluster).probeWith('local');
}

export function managerOf(member: SandboxMember): Manager {
  const manager = lastStarted.get(member);
  if (manager === undefined) throw new Error(`no manager was started for ${member.name}`);
  return manager;
}

/** The manager goes first, because it would start the server again. */
export async function killHost(member: SandboxMember): Promise<void> {
  await managerOf(member).kill();
  await member.server.kill();
}
