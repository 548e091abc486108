// Steps in SQL. A hint may be pasted late or on the wrong host, so a statement that destroys something carries its precondition.
//
// Each works at the prompt of psql and after `psql -c`. The latter takes no backslash command after SQL, and runs its statements
// in one transaction, which `ALTER SYSTEM` refuses. So the reload is a step of its own.

import { identifiers, serverIdentifier, settingNames, shell, sql } from '../../base/command.ts';
import { heartbeat } from '../heartbeat.ts';
import { copyTableAgain } from '../table-sync.ts';
import { anywhere, named, onHost, run, sqlOn, sqlOnPrimary } from './define.ts';
import { hint, type Hint } from './hint.ts';

/** A list is written whole, so it must include the entries that the server has now. */
export type ParameterValue = string | number | readonly string[];

/** As the server's `quote_ident` gives a role. */
const anyRole = '"<role>"';
const dropRisk = 'whatever still needs a dropped slot cannot continue';
const preparedRisk = 'the other participants of that transaction may have decided otherwise';

const statements = named({
  alterSystem: (member: string, name: string, value: ParameterValue) =>
    run(
      sql`ALTER SYSTEM SET ${settingNames([name])} = ${typeof value === 'object' ? identifiers(value) : value};`,
      sqlOn(member),
    ),
  resetSystem: (member: string, name: string) => run(sql`ALTER SYSTEM RESET ${settingNames([name])};`, sqlOn(member)),
  reloadServer: (member: string = '<member>') => run(sql`SELECT pg_reload_conf();`, sqlOn(member)),
  /** The file's last line may lack its newline. */
  admitLogin: (member: string = '<member>', line: string = '<line>', file: string = 'pg_hba.conf') =>
    run(shell`printf '\\n%s\\n' ${line} >> ${file}`, onHost(member, 'server')),
  checkpoint: () => run(sql`CHECKPOINT;`, sqlOnPrimary()),
  restartpoint: (member: string = '<member>') => run(sql`CHECKPOINT;`, sqlOn(member)),
  resumeReplay: (member: string = '<member>') =>
    run(sql`SELECT pg_wal_replay_resume();`, sqlOn(member), 'a standby shuts down if it paused for too low a limit'),

  grantReplication: (role: string = anyRole) =>
    run(sql`ALTER ROLE ${serverIdentifier(role)} REPLICATION;`, sqlOnPrimary()),
  grantMonitor: (role: string = anyRole) => run(sql`GRANT pg_monitor TO ${serverIdentifier(role)};`, sqlOnPrimary()),
  grantReadFile: (role: string = anyRole, database: string = '<database>') =>
    run(sql`GRANT EXECUTE ON FUNCTION pg_read_binary_file(text) TO ${serverIdentifier(role)};`, sqlOnPrimary(database)),
  grantLogSnapshot: (role: string = anyRole, database: string = '<database>') =>
    run(sql`GRANT EXECUTE ON FUNCTION pg_log_standby_snapshot() TO ${serverIdentifier(role)};`, sqlOnPrimary(database)),
  grantSwitchWal: (role: string = anyRole, database: string = '<database>') =>
    run(
      sql`GRANT EXECUTE ON FUNCTION pg_switch_wal(), pg_create_restore_point(text) TO ${serverIdentifier(role)};`,
      sqlOnPrimary(database),
    ),
  grantCheckFiles: (role: string = anyRole, database: string = '<database>') =>
    run(
      sql`GRANT SELECT ON pg_file_settings, pg_hba_file_rules TO ${serverIdentifier(role)}; GRANT EXECUTE ON FUNCTION pg_show_all_file_settings(), pg_hba_file_rules() TO ${serverIdentifier(role)};`,
      sqlOnPrimary(database),
    ),
  /** The right to change a setting does not include the right to reload the server. */
  grantAlterSystem: (
    role: string = anyRole,
    database: string = '<database>',
    names: readonly string[] = ['<setting>'],
  ) =>
    run(
      sql`GRANT ALTER SYSTEM ON PARAMETER ${settingNames(names)} TO ${serverIdentifier(role)}; GRANT EXECUTE ON FUNCTION pg_reload_conf() TO ${serverIdentifier(role)};`,
      sqlOnPrimary(database),
    ),

  /** On the primary, or after this standby's promotion, the name is that of a consumer's slot. */
  dropOnStandby: (member: string = '<member>', slot: string = '<slot>') =>
    run(sql`SELECT pg_drop_replication_slot(${slot}) WHERE pg_is_in_recovery();`, sqlOn(member), dropRisk),
  dropOnPrimary: (slot: string = '<slot>') =>
    run(sql`SELECT pg_drop_replication_slot(${slot});`, sqlOnPrimary(), dropRisk),
  createPhysicalSlot: (slot: string = '<slot>') =>
    run(sql`SELECT pg_create_physical_replication_slot(${slot}, true);`, sqlOnPrimary()),
  synchronizeSlots: (member: string = '<member>') => run(sql`SELECT pg_sync_replication_slots();`, sqlOn(member)),
  writeHeartbeat: (database: string = '<database>') => run({ text: `${heartbeat};` }, sqlOnPrimary(database)),
  skipChanges: (slot: string = '<slot>', database: string = '<database>') =>
    run(
      sql`SELECT pg_replication_slot_advance(${slot}, pg_current_wal_lsn());`,
      sqlOnPrimary(database),
      "the slot's undelivered changes are discarded",
    ),
  recreateSlot: (slot: string = '<slot>') =>
    run(
      shell`slotkeeper recreate-slot ${slot}`,
      anywhere,
      'the slot works again, although the consumer still lacks those changes',
    ),
  acknowledgeLoss: (id: number | string = '<id>') =>
    run(
      shell`slotkeeper acknowledge-loss ${id}`,
      anywhere,
      'the alert for this loss and all earlier ones ends, although nothing is repaired',
    ),
  recreateUnknownSlot: (slot: string = '<slot>') =>
    run(shell`slotkeeper recreate-slot ${slot} --database postgres --plugin pgoutput`, anywhere),

  /** A pool lends the session to other clients, and a pid is used again. So the statement names the transaction too. */
  endTransaction: (pid: number | string = '<pid>', xid: number | string = '<xid>') =>
    run(
      sql`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = ${pid} AND backend_xid::text = ${String(xid)};`,
      sqlOnPrimary(),
      'that transaction is rolled back',
    ),
  commitPrepared: (gid: string = '<gid>', database: string = '<database>') =>
    run(sql`COMMIT PREPARED ${gid};`, sqlOnPrimary(database), preparedRisk),
  rollbackPrepared: (gid: string = '<gid>', database: string = '<database>') =>
    run(sql`ROLLBACK PREPARED ${gid};`, sqlOnPrimary(database), preparedRisk),

  /** `name`: as the server's `quote_ident` gives it. */
  synchronizeSubscription: (name: string = '"<subscription>"', database: string = '<database>') =>
    run(sql`ALTER SUBSCRIPTION ${serverIdentifier(name)} SET (synchronous_commit = on);`, sqlOnPrimary(database)),
  copyTableAgain: (slot: string = 'pg_0_sync_0') =>
    run(
      copyTableAgain(slot),
      { on: 'subscriber', member: null, user: 'superuser', database: null },
      'the table is emptied',
    ),
});

function thenReload(change: Hint, member: string): Hint {
  return hint`${change}, then ${statements.reloadServer(member)}`;
}

export const sqlSteps = {
  ...statements,
  alterSystem: (
    member: string = '<member>',
    name: string = '<setting>',
    value: ParameterValue = '<value>',
    reloads: boolean = true,
  ): Hint => {
    const change = statements.alterSystem(member, name, value);
    return reloads ? thenReload(change, member) : change;
  },
  /** Right in every mode: no file overrides `ALTER SYSTEM`. */
  resetSystem: (member: string = '<member>', name: string = '<setting>'): Hint =>
    thenReload(statements.resetSystem(member, name), member),
};
