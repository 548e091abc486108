import type { Argv } from 'yargs';
import { accessOf, accessOptions, clusterArgument, placeOptions } from './arguments/access-arguments.ts';
import { everySecondsOf, formats, watchOptions } from './arguments/display-options.ts';
import { roleWords, type RoleWord } from './members/members.ts';
import type { Run } from './operator-commands.ts';
import type { Terminal } from './terminal/terminal.ts';

/** The commands that lead to the cluster's servers. Each is loaded only when it is called. */
export function withConsumerCommands<T>(program: Argv<T>, run: Run, terminal: Terminal): Argv<T> {
  return program
    .command(
      'subscriptions <subscribers..>',
      'Show which server each subscription to this cluster connects to, and whether its slot is ready on the standbys',
      (y) =>
        placeOptions(y)
          .alias('config', 'c')
          .positional('subscribers', {
            type: 'string',
            array: true,
            default: [],
            describe: 'Subscribers, as for psql: a connection string without a password, or a service name',
          })
          .option('redirect', {
            type: 'boolean',
            default: false,
            describe: 'Make subscriptions that are tied to one member follow the primary',
          })
          .option('to', {
            type: 'string',
            requiresArg: true,
            describe: 'With --redirect: host:port of slotkeeper connect or a proxy (default: the members)',
          })
          .option('force', { type: 'boolean', default: false, describe: 'Do not ask for confirmation' })
          .option('json', { type: 'boolean', default: false, describe: 'Print JSON' })
          .example("$0 subscriptions 'host=dwh user=postgres'", 'Check all databases of that server')
          .example('$0 subscriptions dwh --redirect', 'dwh is a service in ~/.pg_service.conf'),
      run(async (args) => {
        const { subscriptions } = await import('./clients/subscriptions.ts');
        const { subscribers, redirect, force, json } = args;
        return subscriptions({ ...accessOf(args), subscribers, redirect, to: args.to ?? null, force, json }, terminal);
      }),
    )
    .command(
      'recreate-slot <slot>',
      'Recreate one lost slot; take the new snapshot for its consumer afterwards',
      (y) =>
        placeOptions(y)
          .alias('config', 'c')
          .positional('slot', { type: 'string', demandOption: true, describe: 'Name of the lost slot' })
          .option('database', {
            type: 'string',
            requiresArg: true,
            describe: 'Database of the slot, if it is not declared',
          })
          .option('plugin', {
            type: 'string',
            requiresArg: true,
            describe: 'Output plugin of the slot, if it is not declared',
          })
          .option('force', { type: 'boolean', default: false, describe: 'Do not ask for confirmation' })
          .example('$0 recreate-slot orders', 'Waits until the slot exists'),
      run(async (args) => {
        const { recreateSlot } = await import('./slots/recreate-slot.ts');
        const { slot, force } = args;
        const [database, plugin] = [args.database ?? null, args.plugin ?? null];
        return recreateSlot({ ...accessOf(args), slot, database, plugin, force }, terminal);
      }),
    )
    .command(
      'acknowledge-loss <id>',
      'End the alert for a recorded loss of changes, and for earlier ones',
      (y) =>
        placeOptions(y)
          .alias('config', 'c')
          .positional('id', { type: 'string', demandOption: true, describe: 'ID of the loss, as status shows it' })
          .example('$0 acknowledge-loss 1767323045000', 'A later loss raises the alert again'),
      run(async (args) => {
        const { acknowledgeLoss } = await import('./slots/acknowledge-loss.ts');
        return acknowledgeLoss({ ...accessOf(args), id: args.id }, terminal);
      }),
    )
    .command(
      'connect [cluster]',
      'Proxy TCP connections to the current primary, and close them when it changes; runs until SIGTERM or SIGINT',
      (y) =>
        accessOptions(y)
          .option('listen', { ...addresses, describe: 'host:port to proxy to the primary; may be repeated' })
          .option('replica', { ...addresses, describe: 'host:port to proxy to a standby; may be repeated' })
          .option('wait', {
            type: 'number',
            default: 30,
            describe: 'Seconds that a connection waits while there is no primary',
          })
          .example('$0 connect --listen 127.0.0.1:6432', 'Then: psql -h 127.0.0.1 -p 6432')
          .example(
            '$0 connect --consul 10.0.0.1:8500 --scope shop --listen [::1]:6432',
            'Without a configuration file',
          ),
      run(async (args) => {
        const { connect } = await import('./clients/connect.ts');
        const { listen, replica, wait } = args;
        return connect({ ...accessOf(args), listen, replica, waitSeconds: wait }, terminal);
      }),
    )
    .command(
      'dsn [cluster]',
      'Show the host and port of the leader or another member',
      (y) =>
        serverOptions(accessOptions(y))
          .example('$0 dsn', 'host=10.0.0.1 port=5432')
          .example('psql "$($0 dsn -r replica) dbname=shop"', 'Connect to a standby'),
      run(async (args) => (await import('./clients/dsn.ts')).dsn({ ...accessOf(args), ...serverOf(args) }, terminal)),
    )
    .command(
      'query [cluster]',
      'Run SQL on the leader or another member',
      (y) =>
        watchOptions(serverOptions(clusterArgument(placeOptions(y))))
          .option('command', { alias: 'c', type: 'string', requiresArg: true, describe: 'SQL to run' })
          .option('file', {
            alias: 'f',
            type: 'string',
            requiresArg: true,
            describe: 'File with the SQL (- = standard input)',
          })
          .option('dbname', { alias: 'd', type: 'string', requiresArg: true, describe: 'Database name' })
          .option('username', { alias: 'U', type: 'string', requiresArg: true, describe: 'PostgreSQL user name' })
          .option('password', { type: 'boolean', default: false, describe: 'Prompt for the password' })
          .option('format', { choices: formats, default: 'tsv' as const, describe: 'Output format' })
          .option('delimiter', {
            type: 'string',
            default: '\t',
            defaultDescription: 'a tab',
            describe: 'Column separator',
          })
          .example('$0 query -c "select 1"', 'The password comes from PGPASSWORD, PGPASSFILE or a prompt')
          .example('$0 query shop -r replica -d shop -f report.sql', 'Run a file on a standby of the cluster shop'),
      run(async (args) => {
        const { query } = await import('./clients/query.ts');
        const { password, format, delimiter } = args;
        const sql = { command: args.command ?? null, file: args.file ?? null };
        const login = { username: args.username ?? null, dbname: args.dbname ?? null, password };
        const shown = { format, delimiter, everySeconds: everySecondsOf(args) };
        return query({ ...accessOf(args), ...serverOf(args), ...sql, ...login, ...shown }, terminal);
      }),
    );
}

function serverOptions<T>(y: Argv<T>) {
  return y
    .option('role', { alias: 'r', choices: roleWords, describe: 'Use a member with this role (default: the leader)' })
    .option('member', { alias: 'm', type: 'string', requiresArg: true, describe: 'Use this member' });
}

function serverOf({ role, member }: { readonly role: RoleWord | undefined; readonly member: string | undefined }) {
  return { role: role ?? null, member: member ?? null };
}

const addresses = { type: 'string', array: true, nargs: 1, default: [] as string[] } as const;
