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
      'Show what happens if the primary dies now, what is wrong and what mends it, members and slots in short',
      (y) =>
        jsonOption(accessOptions(y))
          .option('check', { type: 'boolean', default: false, describe: 'One line and an exit code for monitoring' })
          .example('$0 status', 'Is everything as it should be?')
          .example('$0 status --check', 'Ends with 0 OK, 1 WARNING, 2 CRITICAL or 3 UNKNOWN'),
      run(async (args) => {
        if (args.check) return (await import('./status/status-check.ts')).statusCheck(accessOf(args), terminal);
        return (await import('./status/status.ts')).status({ ...accessOf(args), json: args.json }, terminal);
      }),
    )
    .command(
      'list [clusters..]',
      'Show the members of the cluster and everything that is wrong with it',
      (y) =>
        jsonOption(formatOption(watchOptions(clustersOptions(y))))
          .option('extended', { alias: 'e', type: 'boolean', default: false, describe: 'With the tags of members' })
          .option('timestamp', { alias: 't', type: 'boolean', default: false, describe: 'With the time' })
          .example('$0 list', "The cluster of this host's agent")
          .example('$0 list shop -W', 'Another one, again and again')
          .example('$0 list -c /etc/patroni/patroni.yml', 'The cluster of that file')
          .example('$0 list --consul 10.0.0.1:8500 shop', 'Without a file'),
      run(async (args) => {
        const { list } = await import('./status/list.ts');
        const { json, format, extended: isExtended, timestamp: withTime } = args;
        const shown = { json, format, isExtended, withTime, everySeconds: everySecondsOf(args) };
        return list({ ...shown, clusters: clustersOf(args), isTree: false }, terminal);
      }),
    )
    .command(
      'topology [clusters..]',
      'Show the members of the cluster, each below the one that it streams from',
      (y) => watchOptions(clustersOptions(y)).example('$0 topology', 'Cascades are indented'),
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
      'Show each slot on each member: verdict, method, lag, why it is not ready; templates, gate, what is lost',
      (y) =>
        jsonOption(formatOption(watchOptions(accessOptions(y))))
          .option('history', { type: 'boolean', default: false, describe: 'What became of the slots at promotions' })
          .example('$0 slots', 'Would a consumer lose anything if this member were promoted?')
          .example('$0 slots --history', 'With the gaps, where a slot was lost'),
      run(async (args) => {
        const { slots } = await import('./slots/slots.ts');
        const { json, format, history } = args;
        return slots({ ...accessOf(args), json, format, history, everySeconds: everySecondsOf(args) }, terminal);
      }),
    )
    .command(
      'history [cluster]',
      'Show the failovers of the cluster: the end of each timeline',
      (y) => jsonOption(formatOption(accessOptions(y))).example('$0 history', 'LSN in bytes, as in patronictl'),
      run(async (args) => {
        const { history } = await import('./status/history.ts');
        return history({ ...accessOf(args), json: args.json, format: args.format }, terminal);
      }),
    )
    .command(
      'backup-info [cluster]',
      'Show which WAL a backup needs, so that the slots can be used after a restore',
      (y) =>
        jsonOption(accessOptions(y))
          .option('keep-from', {
            type: 'string',
            requiresArg: true,
            describe: 'Print this WAL file, or an older one that a slot needs',
          })
          .option('restore-command', {
            type: 'string',
            requiresArg: true,
            describe: 'Ask the archive for the oldest file; ends with 1 where it is not there',
          })
          .example('pg_archivecleanup /archive "$($0 backup-info --keep-from %r)"', 'Keeps what slots need'),
      run(async (args) => {
        const { backupInfo } = await import('./backup/backup-info.ts');
        const asked = { keepFrom: args.keepFrom ?? null, restoreCommand: args.restoreCommand ?? null };
        return backupInfo({ ...accessOf(args), json: args.json, ...asked }, terminal);
      }),
    )
    .command(
      'show-config [cluster]',
      'Show the cluster configuration, and what is wrong with it',
      (y) => jsonOption(accessOptions(y)).example('$0 show-config --json > config.json', 'As it is in Consul'),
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
    describe: "Their names (default: the file's)",
  });
}

function clustersOf({ clusters, ...args }: Parameters<typeof accessOf>[0] & { readonly clusters: readonly string[] }) {
  return clusters.length === 0 ? [accessOf(args)] : clusters.map((cluster) => accessOf({ ...args, cluster }));
}
