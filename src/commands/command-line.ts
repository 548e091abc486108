import yargs, { type Argv } from 'yargs';
import type { AgentFileOptions } from './agent.ts';
import { withConsumerCommands } from './consumer-commands.ts';
import { agentFileOf, configFileArgument } from './arguments/default-file.ts';
import { jsonOption } from './arguments/display-options.ts';
import { exitCodes, type ExitCode } from './exit-code.ts';
import { UsageError } from './failure.ts';
import { asksForOverview, onlyIn, withGroupedCommands } from './help.ts';
import { withLookCommands } from './look-commands.ts';
import { withOperatorCommands } from './operator-commands.ts';
import { fromPatronictl } from './arguments/patronictl-words.ts';
import { withSetupCommand } from './setup-command.ts';
import type { Terminal } from './terminal/terminal.ts';
import { programVersion } from './version.ts';

/**
 * Reads the command line and runs the command. Each command is loaded only when it is called. Throws UsageError for a
 * command line that cannot be read, and whatever the command throws. `onCommand` receives the command's name before it runs.
 */
export async function runCommandLine(
  words: readonly string[],
  terminal: Terminal,
  onCommand: (name: string) => void = () => undefined,
): Promise<ExitCode> {
  let ended: ExitCode = exitCodes.ok;
  const run =
    <Args>(command: (args: Args) => Promise<ExitCode>) =>
    async (args: Args): Promise<void> => {
      ended = await command(args);
    };

  const fileOptions = async (config: string | undefined, ha: string | undefined): Promise<AgentFileOptions> => ({
    configFile: await agentFileOf(config, terminal),
    ha: ha ?? null,
  });

  const withSetup = withSetupCommand(yargs(fromPatronictl(withoutSeparator(words))), run, terminal);
  const withLook = withLookCommands(withSetup, run, terminal);
  const program = withConsumerCommands(withOperatorCommands(withLook, run, terminal), run, terminal)
    .scriptName('slotkeeper')
    .usage(
      '$0 <command>\n\nKeeps PostgreSQL logical replication slots usable across failovers, on Consul.\n\n' +
        'A mark such as [manage] lists the modes (the setting ha) that a command serves. Other commands serve all three: observe (the default), beside and manage.',
    )
    .command(
      'agent [config]',
      'Run the agent beside a PostgreSQL server, until SIGTERM or SIGINT',
      (y) =>
        configArgument(y)
          .option('replace', {
            type: 'boolean',
            default: false,
            describe: 'Take over from the running agent once this one has loaded (ha: manage)',
          })
          .option('validate-config', {
            type: 'boolean',
            default: false,
            describe: "Only check the agent's file and its certificates; with --replace, all that a takeover needs",
          })
          .example('$0 agent', 'The file uses the setting names of patroni.yml'),
      run(async ({ config, ha, replace, validateConfig }) =>
        (await import('./agent.ts')).agent({ ...(await fileOptions(config, ha)), replace, validateConfig }, terminal),
      ),
    )
    .command(
      'promote [config]',
      onlyIn(['observe', 'beside'], 'Promote the local standby so that no consumer misses a change'),
      (y) =>
        configArgument(y)
          .option('beyond', { type: 'string', requiresArg: true, describe: 'Skip the WAL at least past this position' })
          .option('force', { type: 'boolean', default: false, describe: 'Promote even if the primary is running' })
          .option('prepare', {
            type: 'boolean',
            default: false,
            describe: 'Only block writes and skip WAL; the caller promotes. Required beside Patroni',
          })
          .example('$0 promote', 'Instead of pg_ctl promote'),
      run(async ({ config, ha, beyond, force, prepare }) =>
        (await import('./promote/promote.ts')).promote(
          { ...(await fileOptions(config, ha)), beyond: beyond ?? null, force, prepare },
          terminal,
        ),
      ),
    )
    .command(
      'demote [config]',
      onlyIn(['observe'], 'Stop the local primary for a switchover, so that a standby has all of its WAL'),
      (y) =>
        jsonOption(configArgument(y))
          .option('candidate', {
            type: 'string',
            requiresArg: true,
            describe: 'The successor; by default the best standby',
          })
          .option('dry-run', {
            type: 'boolean',
            default: false,
            describe: 'Only check the successor and the consumers',
          })
          .option('force', { type: 'boolean', default: false, describe: 'Continue although a check has failed' })
          .example('$0 demote --candidate node2', 'Then run promote on node2, and rejoin here'),
      run(async ({ config, ha, candidate, dryRun, force, json }) =>
        (await import('./demote/demote.ts')).demote(
          { ...(await fileOptions(config, ha)), candidate: candidate ?? null, dryRun, force, json },
          terminal,
        ),
      ),
    )
    .command(
      'rejoin [config]',
      onlyIn(['observe'], 'Make the local server a streaming standby of the primary, with its slots'),
      (y) =>
        jsonOption(configArgument(y))
          .option('rebuild', {
            type: 'boolean',
            default: false,
            describe: 'Take a new base backup, and keep the present data aside',
          })
          .option('dry-run', {
            type: 'boolean',
            default: false,
            describe: 'Only say what is needed, and what it discards',
          })
          .option('force', { type: 'boolean', default: false, describe: 'Do not ask before data is discarded' })
          .example('$0 rejoin', 'After a promotion, on every other host'),
      run(async ({ config, ha, rebuild, dryRun, force, json }) =>
        (await import('./rejoin/rejoin.ts')).rejoin(
          { ...(await fileOptions(config, ha)), rebuild, dryRun, force, json },
          terminal,
        ),
      ),
    )
    .command(
      'drill [config]',
      'Rehearse a promotion of the local standby on a throw-away copy, and compare each slot with the primary',
      (y) =>
        jsonOption(configArgument(y))
          .option('slot', {
            type: 'string',
            array: true,
            nargs: 1,
            describe: 'Drill only this slot; may be repeated',
          })
          .option('max-wal', {
            type: 'string',
            default: '256MB',
            requiresArg: true,
            describe: "Compare at most this much WAL for each slot; also bounds the primary's temporary files",
          })
          .option('wait', {
            type: 'number',
            default: 5,
            requiresArg: true,
            describe: 'Seconds to wait for traffic when there is little to compare',
          })
          .option('timeout', {
            type: 'number',
            default: 1_800,
            requiresArg: true,
            describe: 'Give up after this many seconds',
          })
          .option('work-dir', {
            type: 'string',
            requiresArg: true,
            describe: 'Make the copy in this folder (default: $TMPDIR, or /var/tmp)',
          })
          .example('$0 drill', 'Exits with status 1 if a slot is broken, and with 5 if one was not checked'),
      run(async ({ config, ha, json, slot = [], maxWal, wait, timeout, workDir = null }) => {
        const options = { json, slots: slot, maxWal, waitSeconds: wait, timeoutSeconds: timeout, workDir };
        return (await import('./drill/drill.ts')).drill({ ...(await fileOptions(config, ha)), ...options }, terminal);
      }),
    )
    .command(
      'plan [config]',
      'Show what the agent would do now, and why other actions wait; changes nothing',
      (y) => jsonOption(configArgument(y)).example('$0 plan', 'Before the first start of an agent'),
      run(async ({ config, ha, json }) =>
        (await import('./status/plan.ts')).plan({ ...(await fileOptions(config, ha)), json }, terminal),
      ),
    )
    .command(
      'doctor [config]',
      'Check the prerequisites of every member, and show how to fix each problem',
      (y) =>
        jsonOption(configArgument(y))
          .option('downgrade-to', {
            type: 'string',
            requiresArg: true,
            describe: 'Instead, list what must be changed before a downgrade to this release',
          })
          .example('$0 doctor', 'Exits with status 1 if there are errors'),
      run(async ({ config, ha, json, downgradeTo: target }) => {
        const options = { ...(await fileOptions(config, ha)), json };
        return target === undefined
          ? (await import('./doctor/doctor.ts')).doctor(options, terminal)
          : (await import('./doctor/downgrade/downgrade.ts')).checkDowngrade({ ...options, target }, terminal);
      }),
    )
    .command(
      'ready [config]',
      onlyIn(['beside'], "For Patroni's pre_promote: exit with status 1 while only another standby has every slot"),
      (y) =>
        configArgument(y).example(
          "pre_promote: sh -c 'slotkeeper ready; test $? -ne 1'",
          'In the postgresql section of patroni.yml',
        ),
      run(async ({ config, ha }) => (await import('./slots/ready.ts')).ready(await fileOptions(config, ha), terminal)),
    )
    .command(
      'explain [code]',
      'Explain a code and what to do about it; without a code, show the states of ha: manage',
      (y) =>
        jsonOption(y)
          .positional('code', {
            type: 'string',
            describe: 'A code from doctor, the log, an alert or JSON output, or "all"',
          })
          .option('markdown', { type: 'boolean', default: false, describe: 'Print Markdown' })
          .example('$0 explain gate_waits', 'Show the runbook entry of that code')
          .example('$0 explain', 'Show what the agent does in each state'),
      run(async ({ code = null, json, markdown }) =>
        (await import('./reference/explain.ts')).explain({ code, json, markdown }, terminal),
      ),
    )
    .command(
      'settings [name]',
      "Show the settings of the agent's file and the cluster configuration, with their defaults",
      (y) =>
        jsonOption(y)
          .positional('name', {
            type: 'string',
            default: '',
            describe: 'Show only settings whose name contains this text',
          })
          .option('markdown', { type: 'boolean', default: false, describe: 'Print Markdown tables' })
          .example('$0 settings standby', 'Show the settings about standbys'),
      run(async ({ name, json, markdown }) =>
        (await import('./reference/settings.ts')).settings({ name, json, markdown }, terminal),
      ),
    )
    .command(
      'metrics [document]',
      'List the Prometheus metrics, or print alert rules or a Grafana dashboard',
      (y) =>
        y
          .positional('document', {
            choices: ['alerts', 'dashboard'] as const,
            describe: 'Print this ready-to-use file',
          })
          .example('$0 metrics alerts > /etc/prometheus/slotkeeper.yml', 'Add the file to rule_files'),
      run(async ({ document = null }) => (await import('./status/metrics.ts')).showMetrics(document, terminal)),
    )
    .command(
      'demo',
      'Run a local cluster through a failover (needs a clone of the repository)',
      (y) =>
        jsonOption(y)
          .option('ha', { choices: ['observe', 'manage'], default: 'observe', describe: 'The mode of the agents' })
          .option('keep', { type: 'boolean', default: false, describe: 'Leave the cluster running at the end' })
          .option('rows-per-second', { type: 'number', default: 200, describe: 'Rows to write per second' })
          .option('major', { type: 'number', describe: 'PostgreSQL major version (default: the newest at hand)' }),
      run(async (options) => (await import('./demo.ts')).demo(options, terminal)),
    )
    .completion('completion', 'Print a completion script for bash or zsh')
    .option('debug', { type: 'boolean', default: false, describe: 'Show stack traces of errors' })
    .middleware(({ _: [name] }) => onCommand(String(name)))
    .demandCommand(1, 'no command was given')
    .strict()
    .recommendCommands()
    .version(programVersion())
    .help()
    .alias('help', 'h')
    .wrap(terminal.columns ?? 80)
    .epilogue(
      'Exit codes: 0 success, 1 failure, 2 invalid command line, 3 invalid configuration, 4 Consul unreachable.\n' +
        'Environment: PATRONICTL_CONFIG_FILE, PATRONI_*, SLOTKEEPER_HA, CONSUL_HTTP_ADDR, CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE.',
    )
    .exitProcess(false)
    .showHelpOnFail(false)
    .fail((message: string | null, error: Error | undefined) => {
      // For its own findings, yargs passes a message or a YError. Every other error comes from a command.
      if (error !== undefined && error.name !== 'YError') throw error;
      throw new UsageError(message ?? error?.message ?? 'could not parse the command line');
    });
  // On the console, like the other help texts of yargs.
  if (asksForOverview(words)) console.log(withGroupedCommands(await program.getHelp()));
  else await program.parseAsync();
  return ended;
}

/** yargs neither assigns nor rejects the words after `--`, so `agent -- FILE` would read the default file. */
function withoutSeparator(words: readonly string[]): readonly string[] {
  const at = words.indexOf('--');
  if (at === -1 || words.includes('--get-yargs-completions')) return words;
  const operands = words.slice(at + 1);
  if (operands.some((word) => word.startsWith('-')))
    throw new UsageError('an argument after -- begins with a dash; put options before --, and write a file as ./-name');
  // An option with a value of its own ends the list of a preceding option such as --set.
  return [...words.slice(0, at), `--debug=${String(words.includes('--debug'))}`, ...operands];
}

function configArgument<T>(y: Argv<T>) {
  return y.positional('config', configFileArgument).option('ha', {
    type: 'string',
    requiresArg: true,
    describe: 'manage, observe or beside; overrides SLOTKEEPER_HA and the file',
  });
}
