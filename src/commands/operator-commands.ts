import type { Argv } from 'yargs';
import { accessOf, accessOptions, placeOptions } from './arguments/access-arguments.ts';
import { agentFileOf, configFileArgument } from './arguments/default-file.ts';
import type { ExitCode } from './exit-code.ts';
import { UsageError } from './failure.ts';
import { onlyIn } from './help.ts';
import { roleWords } from './members/members.ts';
import type { Terminal } from './terminal/terminal.ts';

/** Turns a command into what yargs calls. */
export type Run = <Args>(command: (args: Args) => Promise<ExitCode>) => (args: Args) => Promise<void>;

/** The commands that change what a cluster with `ha: manage` does. Each is loaded only when it is called. */
export function withOperatorCommands<T>(program: Argv<T>, run: Run, terminal: Terminal): Argv<T> {
  return program
    .command(
      'switchover [cluster]',
      onlyIn(['manage'], 'Hand over to another member gracefully, now or at a scheduled time'),
      (y) =>
        handoverOptions(accessOptions(y))
          .option('leader', {
            type: 'string',
            requiresArg: true,
            describe: 'Proceed only if this member is the leader',
          })
          .option('site', { type: 'string', requiresArg: true, describe: 'Choose the best candidate at this site' })
          .option('scheduled', scheduledOption)
          .example('$0 switchover --candidate node2', 'Asks for confirmation, then waits until node2 is the leader')
          .example(
            '$0 switchover --force --scheduled 2030-01-02T03:04+00:00',
            'Switch over to the best candidate at that time',
          ),
      run(async (args) => {
        const { switchover } = await import('./handover/handover.ts');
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
      onlyIn(['manage'], 'Promote a candidate, even if there is no leader or the cluster is paused'),
      (y) =>
        handoverOptions(accessOptions(y))
          .option('primary-stopped', {
            type: 'boolean',
            default: false,
            describe:
              'State that no primary is running, where a pause or failsafe mode leaves that open; implies --unready-slots',
          })
          .example('$0 failover --candidate node2', 'node2 need not be synchronous'),
      run(async (args) =>
        (await import('./handover/handover.ts')).failover(
          { ...handoverOf(args), primaryStopped: args.primaryStopped },
          terminal,
        ),
      ),
    )
    .command(
      'promote-cluster [cluster]',
      onlyIn(['manage'], 'Promote a standby cluster to an independent cluster'),
      (y) =>
        accessOptions(y)
          .option('force', forceOption)
          .option('beyond', {
            type: 'string',
            requiresArg: true,
            describe: 'Skip WAL up to this position, or by this size, before accepting writes',
          })
          .example('$0 promote-cluster', 'After the other site is lost')
          .example('$0 promote-cluster --beyond 16/B374D848', 'Pass the highest position that a consumer has stored'),
      run(async (args) => {
        const { promoteCluster } = await import('./sites/cluster-role.ts');
        return promoteCluster({ ...accessOf(args), force: args.force, beyond: args.beyond }, terminal);
      }),
    )
    .command(
      'demote-cluster [cluster]',
      onlyIn(['manage'], 'Convert the cluster to a standby cluster of another one'),
      (y) =>
        accessOptions(y)
          .option('host', { type: 'string', requiresArg: true, describe: "Host of the other cluster's primary" })
          .option('port', { type: 'number', requiresArg: true, describe: "Port of the other cluster's primary" })
          .option('restore-command', {
            type: 'string',
            requiresArg: true,
            describe: 'Command that fetches WAL from an archive',
          })
          .option('primary-slot-name', {
            type: 'string',
            requiresArg: true,
            describe: "Physical slot on the other cluster's primary",
          })
          .option('follow-slots', {
            type: 'boolean',
            default: false,
            describe: "Keep copies of the other cluster's logical slots",
          })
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
      onlyIn(['manage'], 'Restart PostgreSQL on members, now or at a scheduled time'),
      (y) =>
        memberOptions(accessOptions(y))
          .option('any', { type: 'boolean', default: false, describe: 'Restart only one of the matching members' })
          .option('scheduled', scheduledOption)
          .option('pg-version', {
            type: 'string',
            requiresArg: true,
            describe: 'Restart only servers older than this version, e.g. 15.3',
          })
          .option('pending', {
            type: 'boolean',
            default: false,
            describe: 'Restart only servers with a pending restart',
          })
          .option('rolling', { type: 'boolean', default: false, describe: 'Switch over before the leader restarts' })
          .option('unready-slots', {
            type: 'boolean',
            default: false,
            describe: 'With --rolling: switch over even if slots are not ready',
          })
          .option('timeout', { type: 'string', requiresArg: true, describe: 'Give up after this time, e.g. 60s' })
          .example('$0 restart --pending', 'Apply settings that require a restart')
          .example('$0 restart --rolling', 'Restart the standbys one at a time, then switch over')
          .example('$0 restart node2 --force', 'Without confirmation'),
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
      'Reload the configuration on members',
      (y) =>
        memberOptions(accessOptions(y)).example(
          '$0 reload node2',
          "Reloads the agent's file and PostgreSQL's configuration",
        ),
      run(async (args) => {
        const { reload } = await import('./maintenance/reload.ts');
        const { role, force } = args;
        return reload({ ...namedOf(args), role, force }, terminal);
      }),
    )
    .command(
      'reinit [cluster] [members..]',
      onlyIn(['manage'], 'Delete the data of standbys and clone it again'),
      (y) =>
        membersArgument(accessOptions(y))
          .option('from-leader', { type: 'boolean', default: false, describe: 'Clone from the leader' })
          .option('wait', { type: 'boolean', default: false, describe: 'Wait until the clone has finished' })
          .option('force', {
            type: 'boolean',
            default: false,
            describe: 'Do not ask for confirmation, and preempt other actions',
          })
          .example('$0 reinit node2 --wait', 'Replace corrupt data on node2'),
      run(async (args) => {
        const { reinit } = await import('./maintenance/reinit.ts');
        const { fromLeader, wait, force } = args;
        return reinit({ ...namedOf(args), fromLeader, wait, force }, terminal);
      }),
    )
    .command(
      'pause [cluster]',
      'Pause cluster management: no promotions, restarts or dropped slots',
      (y) => waitOption(accessOptions(y)).example('$0 pause --wait', 'Before manual maintenance'),
      run(async (args) =>
        (await import('./maintenance/pause.ts')).pause({ ...accessOf(args), wait: args.wait }, terminal),
      ),
    )
    .command(
      'resume [cluster]',
      'Resume cluster management',
      (y) => waitOption(accessOptions(y)).example('$0 resume', 'Postponed actions run now'),
      run(async (args) =>
        (await import('./maintenance/pause.ts')).resume({ ...accessOf(args), wait: args.wait }, terminal),
      ),
    )
    .command(
      'flush <what..>',
      onlyIn(['manage'], 'Cancel a pending action: [cluster] [members..] restart, or [cluster] switchover'),
      (y) =>
        roleOptions(placeOptions(y).alias('config', 'c'))
          .positional('what', {
            type: 'string',
            array: true,
            demandOption: true,
            describe: 'The last word is restart or switchover',
          })
          .example('$0 flush switchover', "Cancel the switchover in this host's cluster")
          .example('$0 flush shop node2 restart', 'Cancel the restart of node2 in the cluster shop'),
      run(async (args) => {
        const { flush } = await import('./maintenance/flush.ts');
        const { what: members, role, force } = args;
        return flush({ ...accessOf(args), members, role, force }, terminal);
      }),
    )
    .command(
      'upgrade [config]',
      onlyIn(['manage'], 'Upgrade the leader to a newer PostgreSQL major version, keeping every logical slot'),
      (y) =>
        upgradeOptions(y)
          .example('$0 upgrade --to 18 --dry-run', 'Check the prerequisites; changes nothing')
          .example('$0 upgrade --undo', 'Revert to the old data directory'),
      run(async (args) => {
        const { undo, force } = args;
        const configFile = await agentFileOf(args.config, terminal);
        if (undo)
          return (await import('./upgrade/upgrade-undo.ts')).undoUpgrade({ configFile, ha: null, force }, terminal);
        return (await import('./upgrade/upgrade.ts')).upgrade(
          await upgradeOf({ ...args, config: configFile }),
          terminal,
        );
      }),
    )
    .command(
      'remove [cluster]',
      'Remove a cluster from Consul after its agents have stopped; its servers are not changed',
      (y) =>
        accessOptions(y)
          .option('while-alive', {
            type: 'boolean',
            default: false,
            describe: 'Proceed even if its agents are still running',
          })
          .example('$0 remove shop', 'Asks for the cluster name and a confirmation'),
      run(async (args) => {
        const { remove } = await import('./maintenance/remove.ts');
        return remove({ ...accessOf(args), whileAlive: args.whileAlive }, terminal);
      }),
    )
    .command(
      'forget-member <member>',
      'Stop reporting a member as missing after it was removed on purpose',
      (y) =>
        placeOptions(y)
          .alias('config', 'c')
          .positional('member', { type: 'string', demandOption: true, describe: 'The missing member' })
          .example('$0 forget-member node3', 'Its agent must be stopped'),
      run(async (args) => {
        const { forgetMember } = await import('./members/forget-member.ts');
        return forgetMember({ ...accessOf(args), member: args.member }, terminal);
      }),
    )
    .command(
      'edit-config [cluster]',
      'Change the cluster configuration in an editor or with options; invalid changes are rejected',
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
    .option('to', { type: 'string', requiresArg: true, describe: 'New major version' })
    .option('dry-run', { type: 'boolean', default: false, describe: 'Only check whether the upgrade is possible' })
    .option('undo', { type: 'boolean', default: false, describe: 'Revert to the old data directory' })
    .option('bin-dir', { type: 'string', requiresArg: true, describe: "Directory with the new version's programs" })
    .option('data-dir', { type: 'string', requiresArg: true, describe: 'New data directory' })
    .option('wal-dir', { type: 'string', requiresArg: true, describe: 'New WAL directory, if separate from the data' })
    .option('clone', { type: 'boolean', default: false, describe: 'Share blocks with the old data (XFS, Btrfs)' })
    .option('jobs', {
      alias: 'j',
      type: 'number',
      default: 1,
      describe: 'Number of databases and files to process in parallel',
    })
    .option('drain-timeout', {
      type: 'number',
      default: 60,
      describe: 'Seconds to wait for consumers to catch up',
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
  if (args.to === undefined) throw new UsageError('the new major version is required, e.g. --to 18');
  const to = (await import('./upgrade/upgrade-words.ts')).askedMajor(args.to);
  return { configFile, ha: null, to, binDir, dataDir, walDir, clone, jobs, drainSeconds, dryRun, force };
}

const forceOption = { type: 'boolean', default: false, describe: 'Do not ask for confirmation' } as const;

const scheduledOption = {
  type: 'string',
  requiresArg: true,
  describe: 'Run at this time (ISO 8601; local time if no zone is given)',
} as const;

function handoverOptions<T>(y: Argv<T>) {
  return y
    .option('candidate', { type: 'string', requiresArg: true, describe: 'Member to promote' })
    .option('unready-slots', {
      type: 'boolean',
      default: false,
      describe: 'Do not wait for slots that are not ready on the candidate',
    })
    .option('wait', { type: 'boolean', default: true, describe: 'Wait until another member is the leader' })
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask for confirmation' });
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
  return y.positional('members', { type: 'string', array: true, default: [], describe: 'Member names' });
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
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask for confirmation' });
}

function waitOption<T>(y: Argv<T>) {
  return y.option('wait', { type: 'boolean', default: false, describe: 'Wait until every member has seen the change' });
}

function editOptions<T>(y: Argv<T>) {
  return y
    .option('set', {
      alias: 's',
      type: 'string',
      array: true,
      nargs: 1,
      default: [],
      describe: 'Set path=value; null removes the key, and += or -= changes one entry of a list',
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
      describe: 'Merge this file (- = standard input); the value null removes a key',
    })
    .option('replace', {
      type: 'string',
      requiresArg: true,
      describe: 'Replace the configuration with this file (- = standard input)',
    })
    .option('force', { type: 'boolean', default: false, describe: 'Do not ask for confirmation' })
    .option('quiet', { alias: 'q', type: 'boolean', default: false, describe: 'Do not show the diff' })
    .example(
      '$0 edit-config -s slots.orders.plugin=pgoutput -s slots.orders.database=shop -s slots.orders.publications=orders',
      'Declare a logical slot',
    )
    .example('$0 edit-config -s failover_slots.restart=never', 'Never restart a standby for a slot')
    .example('$0 edit-config', 'Open an editor');
}
