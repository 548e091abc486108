import type { Argv } from 'yargs';
import { agentFileOf, configFileArgument, defaultConfigFile } from './arguments/default-file.ts';
import type { ExitCode } from './exit-code.ts';
import type { Run } from './operator-commands.ts';
import type { Terminal } from './terminal/terminal.ts';

/** What works on this host, with or without an agent: `init`, `policy` and `restore-slots`. Each is loaded only when it is called. */
export function withSetupCommand<T>(program: Argv<T>, run: Run, terminal: Terminal): Argv<T> {
  const text = (describe: string) => ({ type: 'string', requiresArg: true, describe }) as const;
  const withRestore = program.command(
    'restore-slots',
    'Restore the slots of a server restored from a backup, before its first start',
    (y) =>
      y
        .option('pgdata', { ...text('Data directory of the restored server'), alias: 'D', demandOption: true })
        .option('beyond', text('A WAL position that no consumer of the original server has passed'))
        .option('bin-dir', text("Directory with PostgreSQL's programs"))
        .option('config-dir', text('Directory of postgresql.conf, if not the data directory'))
        .option('username', { ...text('Superuser name'), alias: 'U', default: 'postgres' })
        .option('json', { type: 'boolean', default: false, describe: 'Print JSON' })
        .example('$0 restore-slots -D /var/lib/postgresql/15/main', 'After pgbackrest restore'),
    run(async (args): Promise<ExitCode> => {
      const { restoreSlotsCommand } = await import('./backup/restore-slots.ts');
      const { pgdata: dataDir, username, json } = args;
      const places = { binDir: args.binDir ?? null, configDir: args.configDir ?? null };
      return restoreSlotsCommand({ dataDir, username, json, ...places, beyond: args.beyond ?? null }, terminal);
    }),
  );
  const withPolicy = withRestore.command(
    'policy <holder>',
    "Print the Consul ACL rules for the cluster's agents, or for readers (DNS, watches, monitoring)",
    (y) =>
      y
        .positional('holder', {
          choices: ['agent', 'reader'] as const,
          demandOption: true,
          describe: 'Who gets the token',
        })
        .option('config', {
          ...text(`Agent configuration file (default: ${defaultConfigFile}, if it exists)`),
          alias: 'c',
        })
        .option('scope', text('Name of the cluster'))
        .option('namespace', text('Key prefix in Consul (default: service)'))
        .option('node', {
          ...text("With consul.checks: a member's Consul node; can be repeated"),
          array: true,
          nargs: 1,
        })
        .example('$0 policy agent --scope shop', 'Pipe it to consul acl policy create -name slotkeeper-shop -rules -'),
    run(async ({ holder, config, scope, namespace, node }): Promise<ExitCode> => {
      const { policy } = await import('./reference/policy.ts');
      return policy(
        {
          holder,
          nodes: node ?? [],
          configFile: config ?? null,
          scope: scope ?? null,
          namespace: namespace ?? null,
          consul: null,
          tokenFile: null,
        },
        terminal,
      );
    }),
  );
  return withPolicy.command(
    'init [config]',
    "Write the agent's configuration file: detect settings from this host and Consul, and ask for the rest",
    (y) =>
      y
        .positional('config', { ...configFileArgument, describe: 'File to write' })
        .option('yes', {
          alias: 'y',
          type: 'boolean',
          default: false,
          describe: 'Do not ask; accept the detected values',
        })
        .option('force', {
          type: 'boolean',
          default: false,
          describe: 'Overwrite an existing file; its answers are the defaults',
        })
        .option('scope', text('Name of the cluster'))
        .option('name', text('Name of this member'))
        .option('connect-address', text('Address at which other hosts reach this one: host or host:port'))
        .option('ha', text('manage: slotkeeper promotes; beside: Patroni does; observe: another tool does'))
        .option('consul', text('Consul: host:port or URL'))
        .option(
          'token-file',
          text("File with the agent's ACL token for Consul; - = read the token from standard input and save it"),
        )
        .option('host', text('PostgreSQL host or socket directory'))
        .option('port', { type: 'number', requiresArg: true, describe: 'PostgreSQL port' })
        .option('username', { ...text('PostgreSQL user name of the agent'), alias: 'U' })
        .example('$0 init', 'Detect settings and ask for the rest')
        .example('$0 init --yes --scope shop', 'For scripts: the same result each time'),
    run(async (args): Promise<ExitCode> => {
      const { init } = await import('./init/init.ts');
      const { yes, force } = args;
      const { env } = terminal;
      const configFile = await agentFileOf(args.config, terminal);
      if (args.config === undefined && configFile !== defaultConfigFile)
        await (await import('./init/place.ts')).refusePatronisFile(configFile);
      const port = args.port ?? (env['PGPORT'] === undefined ? null : Number(env['PGPORT']));
      return init(
        {
          ...{ configFile, yes, force, port },
          scope: args.scope ?? null,
          name: args.name ?? null,
          connectAddress: args.connectAddress ?? null,
          ha: args.ha ?? null,
          consul: args.consul ?? null,
          tokenFile: args.tokenFile ?? null,
          // Only the folder of a socket: a host name in PGHOST may well be another host's.
          host: args.host ?? (env['PGHOST']?.startsWith('/') === true ? env['PGHOST'] : null),
          username: args.username ?? null,
        },
        terminal,
      );
    }),
  );
}
