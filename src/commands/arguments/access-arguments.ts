import type { Argv } from 'yargs';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { defaultConfigFile } from './default-file.ts';
import { UsageError } from '../failure.ts';

/** The options by which a command finds its cluster, and the argument `[cluster]`, which says the same as `--scope`. */
export function accessOptions<T>(y: Argv<T>) {
  return placeOptions(clusterArgument(y)).alias('config', 'c');
}

/** The same for a command that takes `-c` for something else, or more than one cluster. */
export function placeOptions<T>(y: Argv<T>) {
  return y
    .option('config', {
      type: 'string',
      requiresArg: true,
      describe: `Agent configuration file, patroni.yml or patronictl.yaml (default: ${defaultConfigFile}, if it exists)`,
    })
    .option('consul', { type: 'string', requiresArg: true, describe: 'Consul: host:port or URL' })
    .option('scope', { type: 'string', requiresArg: true, describe: 'Name of the cluster' })
    .option('namespace', { type: 'string', requiresArg: true, describe: 'Key prefix in Consul (default: service)' })
    .option('token-file', { type: 'string', requiresArg: true, describe: "File with Consul's ACL token" })
    .option('insecure', { alias: 'k', type: 'boolean', describe: 'Do not verify the certificates of members' });
}

export function clusterArgument<T>(y: Argv<T>) {
  return y.positional('cluster', { type: 'string', describe: 'Cluster name (default: from the configuration file)' });
}

/** The values of these options. Throws UsageError when two clusters are named. */
export function accessOf(args: {
  readonly config: string | undefined;
  readonly consul: string | undefined;
  readonly scope: string | undefined;
  readonly namespace: string | undefined;
  readonly tokenFile: string | undefined;
  readonly insecure: boolean | undefined;
  readonly cluster?: string | undefined;
}): AccessOptions {
  const { scope, cluster } = args;
  if (scope !== undefined && cluster !== undefined && scope !== cluster)
    throw new UsageError(`conflicting cluster names: ${cluster}, and ${scope} from --scope`);
  return {
    configFile: args.config ?? null,
    consul: args.consul ?? null,
    scope: scope ?? cluster ?? null,
    namespace: args.namespace ?? null,
    tokenFile: args.tokenFile ?? null,
    insecure: args.insecure ?? false,
  };
}
