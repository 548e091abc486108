import type { Argv } from 'yargs';
import { accessOf, accessOptions, placeOptions } from './arguments/access-arguments.ts';
import { configFileArgument } from './arguments/default-file.ts';
import type { ExitCode } from './exit-code.ts';
import { UsageError } from './failure.ts';
import { roleWords } from './members/members.ts';
import type { Terminal } from './terminal/terminal.ts';

/** Turns a command into what yargs calls. */
export type Run = <Args>(command: (args: Args) => Promise<ExitCode>) => (args: Args) => Promise<void>;

/** The commands that change what a cluster with `ha: manage` does. Each is loaded only when it is called. */
export function withOperatorCommands<T>(program: Argv<T>, run: Run, terminal: Terminal): Argv<T> {
  return program
    .command(
      'switchover [cluster]',
      'Hand over to another member in order, now or later',
      (y) =>
        handoverOptions(accessOptions(y))
          .option('leader', { type: 'string', requiresArg: true, describe: 'Only if this member leads' })
          .option('site', { type: 'string', requiresArg: true, describe: 'To the best candidate of this site' })
          .option('scheduled', scheduledOption)
          .example('$0 switchover --candidate node2', 'Asks, and waits until node2 leads')
          .example('$0 switchover --force --scheduled 2030-01-02T03:04+00:00', 'To the best candidate at that time'),
      run(async (args) => {
        const { switchover } = await import('./handover/switchover.ts');
        return switchover(
          {
            ...handoverOf(args),
            ...{ leader: args.leader ?? null, site: args.site ?? null, scheduled: args.scheduled ?? null },
          },
          terminal,
        );
      }),
    )
    .command(
      'failover [cluster]',
      'Let a candidate take over, also where nobody leads or cluster management is paused',
      (y) =>
        handoverOptions(accessOptions(y)).example('$0 failover --candidate node2', 'node2 need not be synchronous'),
      run(async (args) => (await import('./handover/failover.ts')).failover(handoverOf(args), terminal)),
    )
    .command(
      'promote-cluster [cluster]',
      'Let a standby cluster go on by itself',
      (y) =>
        accessOptions(y)
          .option('force', forceOption)
          .option('beyond', {
            type: 'string',
            requiresArg: true,
            describe: 'Skip WAL up to this position, or by this size, before accepting writes',
          })
          .example('$0 promote-cluster', 'After the other site is lost')
          .example('$0 promote-cluster --beyond 16/B374D848', 'The highest position that a consumer has stored'),
      run(async (args) => {
        const { promoteCluster } = await import('./sites/cluster-role.ts');
        return promoteCluster({ ...accessOf(args), force: args.force, beyond: args.beyond }, terminal);
      }),
    )
    .command(
      'demote-cluster [cluster]',
      'Make a standby cluster of it, which follows another cluster',
      (y) =>
        accessOptions(y)
          .option('host', { type: 'string', requiresArg: true, describe: 'Where the other cluster’s primary is' })
          .option('port', { type: 'number', requiresArg: true, describe: 'Its port' })
          .option('restore-command', { type: 'string', requiresArg: true, describe: 'Gets WAL from an archive' })
          .option('primary-slot-name', { type: 'string', requiresArg: true, describe: 'The physical slot there' })
          .option('follow-slots', { type: 'boolean', default: false, describe: 'Keep copies of its logical slots' })
          .option('force', forceOption)
          .example('$0 demote-cluster --host 10.1.0.1 --port 5432', 'Before the other cluster is promoted'),
      run(async (args) => {
        const { demoteCluster } = await import('./sites/cluster-role.ts');
        const standbyCluster = {
          ...{ host: args.host ?? null, port: args.port ?? null, restore_command: args.restoreCommand ?? null },
          ...{ primary_slot_name: args.primarySlotName ?? null, follow_slots: args.followSlots || null },
        };
        return demoteCluster({ ...accessOf(args), standbyCluster, force: args.force }, terminal);
      }),
    )
    .command(
      'restart [cluster] [members..]',
      'Restart PostgreSQL on members, now or later',
      (y) =>
        memberOptions(accessOptions(y))
          .option('any', { type: 'boolean', default: false, describe: 'Only one of them' })
          .option('scheduled', scheduledOption)
          .option('pg-version', { type: 'string', requiresArg: true, describe: 'Only where it is older, e.g. 15.3' })
          .option('pending', { type: 'boolean', default: false, describe: 'Only where a restart is pending' })
          .option('rolling', { type: 'boolean', default: false, describe: 'Switch over before the leader restarts' })
          .option('unready-slots', {
            type: 'boolean',
            default: false,
            describe: 'With --rolling: switch over even if slots are not ready',
          })
          .option('timeout', { type: 'string', requiresArg: true, describe: 'Give up after this time, e.g. 60s' })
          .example('$0 restart --pending', 'After settings were changed that need it')
          .example('$0 restart --rolling', 'The standbys one at a time, then a switchover')
          .example('$0 restart node2 --force', 'Without asking'),
      run(async (args) => {
        const { restart } = await import('./restart/restart.ts');
        const { role, any, pending, rolling, unreadySlots, force } = args;
        const conditions = {
          scheduled: args.scheduled ?? null,
          pgVersion: args.pgVersion ?? null,
          timeout: args.timeout ?? null,
        };
        return restart({ ...namedOf(args), role, any, pending, rolling, unreadySlots, force, ...conditions }, terminal);
      }),
    )
    .command(
      'reload [cluster] [members..]',
      'Let members read their configuration again',
      (y) => memberOptions(accessOptions(y)).example('$0 reload node2', 'Its file and PostgreSQL’s'),
      run(async (args) => {
        const { reload } = await import('./maintenance/reload.ts');
        const { role, force } = args;
        return reload({ ...namedOf(args), role, force }, terminal);
      }),
    )
    .command(
      'reinit [cluster] [members..]',
      'Let standbys throw their data away and copy it anew',
      (y) =>
        membersArgument(accessOptions(y))
          .option('from-leader', { type: 'boolean', default: false, describe: 'Copy from the leader' })
          .option('wait', { type: 'boolean', default: false, describe: 'Wait until the copy is there' })
          .option('force', {
            type: 'boolean',
            default: false,
            describe: 'Do not ask, and put it before everything else',
          })
          .example('$0 reinit node2 --wait', 'After its data was found to be broken'),
      run(async (args) => {
        const { reinit } = await import('./maintenance/reinit.ts');
        const { fromLeader, wait, force } = args;
        return reinit({ ...namedOf(args), fromLeader, wait, force }, terminal);
      }),
    )
    .command(
      'pause [cluster]',
      'Leave servers as they are: no promotion, no restart, nothing dropped',
      (y) => waitOption(accessOptions(y)).example('$0 pause --wait', 'Before something is done to the servers by hand'),
      run(async (args) =>
        (await import('./maintenance/pause.ts')).pause({ ...accessOf(args), wait: args.wait }, terminal),
      ),
    )
    .command(
      'resume [cluster]',
      'End the pause',
      (y) => waitOption(accessOptions(y)).example('$0 resume', 'Whatever was held back is done now'),
      run(async (args) =>
        (await import('./maintenance/pause.ts')).resume({ ...accessOf(args), wait: args.wait }, terminal),
      ),
    )
    .command(
      'flush <what..>',
      'Cancel what is pending: [cluster] [members..] restart, or [cluster] switchover',
      (y) =>
        roleOptions(placeOptions(y).alias('config', 'c'))
          .positional('what', {
            type: 'string',
            array: true,
            demandOption: true,
            describe: 'restart or switchover, last',
          })
          .example('$0 flush switchover', "Of this host's cluster")
          .example('$0 flush shop node2 restart', 'Of a member of the cluster shop'),
      run(async (args) => {
        const { flush } = await import('./maintenance/flush.ts');
        const { what: members, role, force } = args;
        return flush({ ...accessOf(args), members, role, force }, terminal);
      }),
    )
    .command(
      'upgrade [config]',
      "Make the leader's data that of a newer PostgreSQL, with every logical slot",
      (y) =>
        upgradeOptions(y)
          .example('$0 upgrade --to 18 --dry-run', 'Could it be done? Changes nothing')
          .example('$0 upgrade --undo', 'Back to the old data'),
      run(async (args) => {
        const { config: configFile, undo, force } = args;
        if (undo)
          return (await import('./upgrade/upgrade-undo.ts')).undoUpgrade({ configFile, ha: null, force }, terminal);
        return (await import('./upgrade/upgrade.ts')).upgrade(await upgradeOf(args), terminal);
      }),
    )
    .command(
      'remove [cluster]',
      'Let Consul forget a cluster whose agents are gone; its servers stay as they are',
      (y) =>
        accessOptions(y)
          .option('while-alive', { type: 'boolean', default: false, describe: 'Although agents of it still run' })
          .example('$0 remove shop', 'Asks for its name, and whether you are aware'),
      run(async (args) => {
        const { remove } = await import('./maintenance/remove.ts');
        return remove({ ...accessOf(args), whileAlive: args.whileAlive }, terminal);
      }),
    )
    .command(
      'edit-config [cluster]',
      'Change the cluster configuration, in an editor or by options; a wrong one is refused',
      (y) => editOptions(accessOptions(y)),
      run(async (args) => {
        const { editConfig } = await import('./config/edit-config.ts');
        const { set, pg, force, quiet } = args;
        const files = { apply: args.apply ?? null, replace: args.replace ?? null };
        return editConfig({ ...accessOf(args), set, pg, force, quiet, ...files }, terminal);
      }),
    );
}

function upgradeOptions<T>(y: Argv<T>) {
  return y
    .positional('config', configFileArgument)
    .option('to', { type: 'string', requiresArg: true, describe: 'The new major version' })
    .option('dry-run', { type: 'boolean', default: false, describe: 'Only look whether it can be done' })
    .option('undo', { type: 'boolean', default: false, describe: 'Go back to the old data' })
    .option('bin-dir', { type: 'string', requiresArg: true, describe: 'Programs of the new version' })
    .option('data-dir', { type: 'string', requiresArg: true, describe: 'Where the new data goes' })
    .option('wal-dir', { type: 'string', requiresArg: true, describe: 'Where its WAL goes, if not with the data' })
    .option('clone', { type: 'boolean', default: false, describe: 'Share blocks with the old data (XFS, Btrfs)' })
    .option('jobs', { alias: 'j', type: 'number', default: 1, describe: 'Databases and files at once' })
    .option('drain-timeout', {
      type: 'number',
      default: 60,
      describe: 'Seconds in which consumers have to get what was written',
    })
    .option('force', forceOption);
}

async function upgradeOf(args: {
  readonly config: string;
  readonly to: string | undefined;
  readonly binDir: string | undefined;
  readonly dataDir: string | undefined;
  readonly walDir: string | undefined;
  readonly clone: boolean;
  readonly jobs: number;
  readonly drainTimeout: number;
  readonly dryRun: boolean;
  readonly force: boolean;
}) {
  const { config: configFile, binDir = null, dataDir = null, walDir = null, drainTimeout: drainSeconds } = args;
  const { clone, jobs, dryRun, force } = args;
  if (args.to === undefined) throw new UsageError('the new version is missing: --to 18');
  const to = (await import('./upgrade/upgrade-words.ts')).askedMajor(args.to);
  return { configFile, ha: null, to, binDir, dataDir, walDir, clone, jobs, drainSeconds, dryRun, force };
}

const forceOption = { type: 'boolean', default: false, describe: 'Do not ask' } as const;

const scheduledOption = {
  type: 'string',
  requiresArg: true,
  describe: 'At this time (ISO 8601; without a zone in ours)',
} as const;

function handoverOptions<T>(y: Argv<T>) {
  return y
    .option('candidate', { type: 'string', requiresArg: true, describe: 'Who takes over' })
    .option('unready-slots', {
      type: 'boolean',
      default: false,
      describe: 'Do not wait for slots that are not ready there',
    })
    .option('wait', { type: 'boolean', default: true, describe: 'Wait until another member leads' })
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask' });
}

function handoverOf(
  args: Parameters<typeof accessOf>[0] & {
    readonly candidate: string | undefined;
    readonly unreadySlots: boolean;
    readonly wait: boolean;
    readonly force: boolean;
  },
) {
  const { unreadySlots, wait, force } = args;
  return { ...accessOf(args), candidate: args.candidate ?? null, unreadySlots, wait, force };
}

function membersArgument<T>(y: Argv<T>) {
  return y.positional('members', { type: 'string', array: true, default: [], describe: 'Their names' });
}

/** The first word may be a cluster or a member: that is decided when the cluster is known. */
function namedOf({
  cluster,
  members,
  ...args
}: Parameters<typeof accessOf>[0] & { readonly members: readonly string[] }) {
  return { ...accessOf(args), members: [...(cluster === undefined ? [] : [cluster]), ...members] };
}

function memberOptions<T>(y: Argv<T>) {
  return roleOptions(membersArgument(y));
}

function roleOptions<T>(y: Argv<T>) {
  return y
    .option('role', {
      alias: 'r',
      choices: roleWords,
      default: 'any' as const,
      describe: 'Only members with this role',
    })
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask' });
}

function waitOption<T>(y: Argv<T>) {
  return y.option('wait', { type: 'boolean', default: false, describe: 'Wait until every member knows' });
}

function editOptions<T>(y: Argv<T>) {
  return y
    .option('set', {
      alias: 's',
      type: 'string',
      array: true,
      nargs: 1,
      default: [],
      describe: 'path=value; null takes it away',
    })
    .option('pg', {
      alias: 'p',
      type: 'string',
      array: true,
      nargs: 1,
      default: [],
      describe: 'Short for --set postgresql.parameters.…',
    })
    .option('apply', {
      alias: 'patch',
      type: 'string',
      requiresArg: true,
      describe: 'File to lay over it (- = standard input); null takes a key away',
    })
    .option('replace', { type: 'string', requiresArg: true, describe: 'File to put in its place (- = standard input)' })
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask' })
    .option('quiet', { alias: 'q', type: 'boolean', default: false, describe: 'Do not show the difference' })
    .example('$0 edit-config -s slots.orders.plugin=pgoutput -s slots.orders.database=shop', 'Declare a logical slot')
    .example('$0 edit-config -s failover_slots.restart=never', 'Never restart a standby for a slot')
    .example('$0 edit-config', 'In an editor');
}
