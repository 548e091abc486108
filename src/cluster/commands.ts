import type { LeadConfig } from '../domain/config.ts';
import {
  methodName,
  noCallbacks,
  plainMethod,
  type GivenCommands,
  type ReplicaMethod,
  type ServerCommands,
} from '../domain/server-commands.ts';

/**
 * The commands of a member with the file `own`. As in Patroni, each key of the file replaces the cluster's as a whole: `callbacks`,
 * `pre_promote`, `before_stop`, `create_replica_methods`, and the section of each method.
 */
export function effectiveCommands(own: GivenCommands, { postgresql, standbyCluster }: LeadConfig): ServerCommands {
  const given = { ...postgresql.commands, ...own };
  const sections = [...(own.methodSections ?? []), ...(postgresql.commands?.methodSections ?? [])];
  const methodOf = (name: string): ReplicaMethod =>
    sections.find((one) => methodName(one) === name) ?? plainMethod(name);
  const [first = 'basebackup', ...others] = given.methodNames ?? [];
  return {
    callbacks: given.callbacks ?? noCallbacks,
    prePromote: given.prePromote ?? null,
    beforeStop: given.beforeStop ?? null,
    replicaMethods: [methodOf(first), ...others.map(methodOf)],
    remoteMethods: (standbyCluster?.createReplicaMethods ?? []).map(methodOf),
  };
}
