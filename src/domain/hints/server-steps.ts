// Steps that start, stop, promote or rebuild a server, by each of its possible managers.

import { inProse, shell } from '../../base/command.ts';
import { inScope } from './config-steps.ts';
import { anywhere, byHand, named, onHost, run } from './define.ts';

const restartRisk = 'a restart disconnects clients, and that of a primary interrupts writes';
const rebuildRisk = 'data that only the rebuilt member has is lost';
const promotionRisk = 'any commit that the new primary lacks is lost';
const secondPrimaryRisk = 'if another server is the primary, two accept writes';
const switchoverRisk = 'writes are interrupted for a moment';
const rewindRisk =
  'if that standby has diverged, the command offers a rewind, which discards the commits and slots that only it has';

export const serverSteps = named({
  startStandby: (member: string = '<member>') =>
    byHand(
      `start PostgreSQL on ${inProse(member)}`,
      member,
      'it starts as a second primary if standby.signal has been removed',
    ),
  startPrimary: (member: string = '<member>') =>
    byHand(`start PostgreSQL on ${inProse(member)}`, member, secondPrimaryRisk),
  restartServer: (member: string = '<member>') =>
    byHand(`restart PostgreSQL on ${inProse(member)}`, member, restartRisk),
  stopPrimary: (member: string = '<member>', host: string | null = null) =>
    byHand(
      `stop PostgreSQL on ${inProse(host === null ? member : `${member} (host ${host})`)}`,
      member,
      'the commits that only the stopped server has are then on no running one',
    ),
  rejoin: (member: string = '<member>') => run(shell`slotkeeper rejoin`, onHost(member, 'server'), rebuildRisk),
  /** For a standby that runs. The command finds the primary itself, so it is still right after a further failover. */
  repoint: (member: string = '<member>') => run(shell`slotkeeper rejoin`, onHost(member, 'server'), rewindRisk),
  rebuildStandby: (member: string = '<member>') =>
    run(shell`slotkeeper rejoin --rebuild`, onHost(member, 'server'), rebuildRisk),
  /** `rejoin` replaces only data that it can identify as this cluster's. */
  moveDataAway: (member: string = '<member>') =>
    byHand(`stop PostgreSQL on ${inProse(member)} and move its data directory away`, member, rebuildRisk),
  /** With the successor's name, the command is refused on every host once that switchover is done. */
  demote: (member: string = '<member>', candidate: string = '<standby>') =>
    run(
      shell`slotkeeper demote --candidate ${candidate}`,
      onHost(member, 'server'),
      'writes are refused until a standby is promoted',
    ),
  deleteSlotFiles: (member: string = '<member>', slot: string = '<slot>') =>
    byHand(
      `stop PostgreSQL on ${inProse(member)}, delete pg_replslot/${inProse(slot)} in its data directory, and start it`,
      member,
      'that standby has no copy of the slot until a new one is ready',
    ),
  promote: (member: string = '<member>') =>
    run(
      shell`slotkeeper promote`,
      onHost(member, 'server'),
      `${promotionRisk}; if the former primary is still running, two accept writes`,
    ),

  startPatroni: (member: string = '<member>') =>
    byHand(`start Patroni on ${inProse(member)} unless it is running`, member, 'Patroni may rewind that server'),
  patroniSwitchover: (candidate: string = '<member>') =>
    run(shell`patronictl switchover --candidate ${candidate}`, anywhere, switchoverRisk),
  patroniParameter: (scope: string = '<scope>', name: string = '<setting>', value: string = '<value>') =>
    run(shell`patronictl edit-config ${scope} --pg ${name}=${value}`, anywhere),
  patroniUseSlots: (scope: string = '<scope>') =>
    run(shell`patronictl edit-config ${scope} --set postgresql.use_slots=true`, anywhere),
  patroniRestart: (scope: string = '<scope>') => run(shell`patronictl restart ${scope}`, anywhere, restartRisk),
  patroniReinit: (scope: string = '<scope>', member: string = '<member>') =>
    run(shell`patronictl reinit ${scope} ${member}`, anywhere, rebuildRisk),
  /** `candidate` null = the command asks for one. */
  patroniFailover: (scope: string | null = null, candidate: string | null = '<member>') =>
    run(
      inScope(shell`patronictl failover`, scope, candidate === null ? '' : shell` --candidate ${candidate}`.text),
      anywhere,
      promotionRisk,
    ),

  /** `--rolling` spares the leader, but is refused if no switchover is possible. */
  restartMembers: (isRolling: boolean = true, which: 'all' | 'pending' = 'pending') =>
    run(
      { text: `slotkeeper restart${isRolling ? ' --rolling' : ''}${which === 'pending' ? ' --pending' : ''}` },
      anywhere,
      restartRisk,
    ),
  reinit: (scope: string = '<scope>', member: string = '<member>') =>
    run(shell`slotkeeper reinit ${scope} ${member}`, anywhere, rebuildRisk),
  /** `candidate` null = the command asks for one. */
  switchover: (candidate: string | null = null) =>
    run(
      candidate === null ? shell`slotkeeper switchover` : shell`slotkeeper switchover --candidate ${candidate}`,
      anywhere,
      switchoverRisk,
    ),
  failover: (scope: string | null = null, candidate: string = '<member>', isPrimaryStopped: boolean = false) =>
    run(
      inScope(
        shell`slotkeeper failover`,
        scope,
        shell` --candidate ${candidate}`.text + (isPrimaryStopped ? ' --primary-stopped' : ''),
      ),
      anywhere,
      promotionRisk,
    ),
  promoteCluster: () =>
    run(shell`slotkeeper promote-cluster`, anywhere, 'if the other site is running, both accept writes'),

  startAgent: (member: string = '<member>') => run(shell`systemctl start slotkeeper`, onHost(member, 'root')),
  /** `cluster`: the version and the name of a cluster in Debian's layout. */
  disableUnit: (member: string = '<member>', unit: string = '<unit>', cluster: string | null = null) =>
    run(
      cluster === null
        ? shell`systemctl disable ${unit}`
        : shell`echo manual > /etc/postgresql/${cluster}/start.conf && systemctl disable ${unit}`,
      onHost(member, 'root'),
    ),
  returnToUnit: (
    member: string = '<member>',
    dataDir: string = '<data_dir>',
    unit: string = '<unit>',
    pgCtl: string = 'pg_ctl',
  ) =>
    run(
      shell`runuser -u "$(stat -c %U ${dataDir})" -- ${pgCtl} stop -m fast -D ${dataDir} && systemctl start ${unit}`,
      onHost(member, 'root'),
      restartRisk,
    ),
});
