import type { Argv } from 'yargs';
import { accessOf, accessOptions, placeOptions } from './arguments/access-arguments.ts';
import { everySecondsOf, formatOption, jsonOption, watchOptions } from './arguments/display-options.ts';
import type { Run } from './operator-commands.ts';
import type { Terminal } from './terminal/terminal.ts';

/** The commands that only look. Each is loaded only when it is called. */
export function withLookCommands<T>(program: Argv<T>, run: Run, terminal: Terminal): Argv<T> {
  return program
    .command(
      'status [cluster]',
      'Summarize the cluster: the effect of a failover now, problems and their fixes, members and slots',
      (y) =>
        jsonOption(accessOptions(y))
          .option('check', {
            type: 'boolean',
            default: false,
            describe: 'Print one line and set the exit status, for monitoring',
          })
          .example('$0 status', 'Check the health of the cluster')
          .example('$0 status --check', 'Exits with status 0 OK, 1 WARNING, 2 CRITICAL or 3 UNKNOWN'),
      run(async (args) => {
        if (args.check) return (await import('./status/status-check.ts')).statusCheck(accessOf(args), terminal);
        return (await import('./status/status.ts')).status({ ...accessOf(args), json: args.json }, terminal);
      }),
    )
    .command(
      'list [clusters..]',
      'Show the members of the cluster and its problems',
      (y) =>
        jsonOption(formatOption(watchOptions(clustersOptions(y))))
          .option('extended', {
            alias: 'e',
            type: 'boolean',
            default: false,
            describe: 'Also show the tags of members',
          })
          .option('timestamp', { alias: 't', type: 'boolean', default: false, describe: 'Also show the current time' })
          .example('$0 list', "Show the cluster of this host's agent")
          .example('$0 list shop -W', 'Watch the cluster shop')
          .example('$0 list -c /etc/patroni/patroni.yml', 'Show the cluster of that file')
          .example('$0 list --consul 10.0.0.1:8500 shop', 'Without a configuration file'),
      run(async (args) => {
        const { list } = await import('./status/list.ts');
        const { json, format, extended: isExtended, timestamp: withTime } = args;
        const shown = { json, format, isExtended, withTime, everySeconds: everySecondsOf(args) };
        return list({ ...shown, clusters: clustersOf(args), isTree: false }, terminal);
      }),
    )
    .command(
      'topology [clusters..]',
      'Show the replication tree of the cluster',
      (y) => watchOptions(clustersOptions(y)).example('$0 topology', 'Each standby is indented below its upstream'),
      run(async (args) => {
        const { list } = await import('./status/list.ts');
        const shown = { json: false, format: 'pretty', isExtended: false, withTime: false } as const;
        return list(
          { ...shown, clusters: clustersOf(args), isTree: true, everySeconds: everySecondsOf(args) },
          terminal,
        );
      }),
    )
    .command(
      'slots [cluster]',
      'Show each slot on each member (verdict, method, lag, reason), lost slots, the templates for new slots, and the standbys that consumers wait for (the gate)',
      (y) =>
        jsonOption(formatOption(watchOptions(accessOptions(y))))
          .option('history', {
            type: 'boolean',
            default: false,
            describe: 'Show what happened to the slots at each promotion',
          })
          .example('$0 slots', 'Check whether a promotion would lose changes')
          .example('$0 slots --history', 'Includes the gaps where a slot was lost'),
      run(async (args) => {
        const { slots } = await import('./slots/slots.ts');
        const { json, format, history } = args;
        return slots({ ...accessOf(args), json, format, history, everySeconds: everySecondsOf(args) }, terminal);
      }),
    )
    .command(
      'history [cluster]',
      'Show the failover history: where each timeline ended',
      (y) => jsonOption(formatOption(accessOptions(y))).example('$0 history', 'LSNs are in bytes, as in patronictl'),
      run(async (args) => {
        const { history } = await import('./status/history.ts');
        return history({ ...accessOf(args), json: args.json, format: args.format }, terminal);
      }),
    )
    .command(
      'backup-info [cluster]',
      'Show which WAL a backup needs for the slots to be usable after a restore',
      (y) =>
        jsonOption(accessOptions(y))
          .option('keep-from', {
            type: 'string',
            requiresArg: true,
            describe: 'Print this WAL file name, or an older one if a slot needs it',
          })
          .option('restore-command', {
            type: 'string',
            requiresArg: true,
            describe: 'Fetch the oldest required file with this command; exit with status 1 if it is missing',
          })
          .example('pg_archivecleanup /archive "$($0 backup-info --keep-from %r)"', 'Keep the WAL that slots need'),
      run(async (args) => {
        const { backupInfo } = await import('./backup/backup-info.ts');
        const asked = { keepFrom: args.keepFrom ?? null, restoreCommand: args.restoreCommand ?? null };
        return backupInfo({ ...accessOf(args), json: args.json, ...asked }, terminal);
      }),
    )
    .command(
      'show-config [cluster]',
      'Show the cluster configuration and any errors in it',
      (y) => jsonOption(accessOptions(y)).example('$0 show-config --json > config.json', 'Save it as stored in Consul'),
      run(async (args) => {
        const { showConfig } = await import('./config/show-config.ts');
        return showConfig({ ...accessOf(args), json: args.json }, terminal);
      }),
    );
}

function clustersOptions<T>(y: Argv<T>) {
  return placeOptions(y).alias('config', 'c').positional('clusters', {
    type: 'string',
    array: true,
    default: [],
    describe: 'Cluster names (default: from the configuration file)',
  });
}

function clustersOf({ clusters, ...args }: Parameters<typeof accessOf>[0] & { readonly clusters: readonly string[] }) {
  return clusters.length === 0 ? [accessOf(args)] : clusters.map((cluster) => accessOf({ ...args, cluster }));
}
