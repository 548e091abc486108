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
      'Show where subscriptions to this cluster lead, and whether their slots are ready on the standbys',
      (y) =>
        placeOptions(y)
          .alias('config', 'c')
          .positional('subscribers', {
            type: 'string',
            array: true,
            default: [],
            describe: 'Each as for psql: a connection string without password, or a service',
          })
          .option('redirect', {
            type: 'boolean',
            default: false,
            describe: 'Let those that stay with one member follow the primary',
          })
          .option('to', {
            type: 'string',
            requiresArg: true,
            describe: 'With --redirect: host:port of slotkeeper connect or a proxy (default: the members)',
          })
          .option('force', { type: 'boolean', default: false, describe: 'Do not ask' })
          .option('json', { type: 'boolean', default: false, describe: 'For programs' })
          .example("$0 subscriptions 'host=dwh user=postgres'", 'All databases of that server')
          .example('$0 subscriptions dwh --redirect', 'dwh is in ~/.pg_service.conf'),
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
          .positional('slot', { type: 'string', demandOption: true, describe: 'The lost slot' })
          .option('database', { type: 'string', requiresArg: true, describe: 'Its database, if it is not declared' })
          .option('plugin', { type: 'string', requiresArg: true, describe: 'Its output plugin, if it is not declared' })
          .option('force', { type: 'boolean', default: false, describe: 'Do not ask' })
          .example('$0 recreate-slot orders', 'Waits until the slot exists'),
      run(async (args) => {
        const { recreateSlot } = await import('./slots/recreate-slot.ts');
        const { slot, force } = args;
        const [database, plugin] = [args.database ?? null, args.plugin ?? null];
        return recreateSlot({ ...accessOf(args), slot, database, plugin, force }, terminal);
      }),
    )
    .command(
      'connect [cluster]',
      'Lead TCP connections to the present primary, until SIGTERM or SIGINT; cut them when it changes',
      (y) =>
        accessOptions(y)
          .option('listen', { ...addresses, describe: 'host:port that leads to the primary; may be given again' })
          .option('replica', { ...addresses, describe: 'host:port that leads to a standby; may be given again' })
          .option('wait', {
            type: 'number',
            default: 30,
            describe: 'Seconds for which a connection waits while there is no primary',
          })
          .example('$0 connect --listen 127.0.0.1:6432', 'Then: psql -h 127.0.0.1 -p 6432')
          .example('$0 connect --consul 10.0.0.1:8500 --scope shop --listen [::1]:6432', 'Without a file'),
      run(async (args) => {
        const { connect } = await import('./clients/connect.ts');
        const { listen, replica, wait } = args;
        return connect({ ...accessOf(args), listen, replica, waitSeconds: wait }, terminal);
      }),
    )
    .command(
      'dsn [cluster]',
      'Show host and port of the leader, or of another member',
      (y) =>
        serverOptions(accessOptions(y))
          .example('$0 dsn', 'host=10.0.0.1 port=5432')
          .example('psql "$($0 dsn -r replica) dbname=shop"', 'On a standby'),
      run(async (args) => (await import('./clients/dsn.ts')).dsn({ ...accessOf(args), ...serverOf(args) }, terminal)),
    )
    .command(
      'query [cluster]',
      'Run SQL on the leader, or on another member',
      (y) =>
        watchOptions(serverOptions(clusterArgument(placeOptions(y))))
          .option('command', { alias: 'c', type: 'string', requiresArg: true, describe: 'The SQL' })
          .option('file', { alias: 'f', type: 'string', requiresArg: true, describe: 'Its file (- = standard input)' })
          .option('dbname', { alias: 'd', type: 'string', requiresArg: true, describe: 'The database' })
          .option('username', { alias: 'U', type: 'string', requiresArg: true, describe: 'The role in PostgreSQL' })
          .option('password', { type: 'boolean', default: false, describe: 'Ask for its password' })
          .option('format', { choices: formats, default: 'tsv' as const, describe: 'How the answer is written' })
          .option('delimiter', {
            type: 'string',
            default: '\t',
            defaultDescription: 'a tab',
            describe: 'Between columns',
          })
          .example('$0 query -c "select 1"', 'Passwords: PGPASSWORD, PGPASSFILE, or they are asked for')
          .example('$0 query shop -r replica -d shop -f report.sql', 'On a standby of the cluster shop'),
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
    .option('role', { alias: 'r', choices: roleWords, describe: 'A member with this role (default: the leader)' })
    .option('member', { alias: 'm', type: 'string', requiresArg: true, describe: 'This member' });
}

function serverOf({ role, member }: { readonly role: RoleWord | undefined; readonly member: string | undefined }) {
  return { role: role ?? null, member: member ?? null };
}

const addresses = { type: 'string', array: true, nargs: 1, default: [] as string[] } as const;
