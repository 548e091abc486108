import { hint } from '../hints/hint.ts';
import { example } from '../hints/steps.ts';
import { afterGap } from './after-loss.ts';
import type { Entry } from './entry.ts';

/** Situations that only external monitoring can detect, so no agent has a code for them. */
export const situationEntries = {
  agent_down: {
    means:
      'Prometheus cannot reach this agent. Slots on that host are not maintained. With `ha: manage`, the member cannot take over.',
    toDo: 'On that host, check `systemctl status slotkeeper` and the log (`journalctl -u slotkeeper`), then start the agent.',
    over: '`slotkeeper list` shows the member as running.',
  },
  member_missing: {
    means:
      'A member of the cluster has no key in Consul: its host is down, or its agent has stopped or cannot reach Consul. Its slots are not maintained, and it cannot take over.',
    toDo: hint`\`slotkeeper list\` shows which member is missing and when it was last seen. Start its agent. If the member was removed on purpose, ${example.forgetMember()}.`,
    over: '`slotkeeper list` shows no member as missing.',
  },
  loss_unacknowledged: {
    means:
      'The history of slots has a gap that no operator has acknowledged. The slot may work again, but its consumer lacks the changes in that range.',
    toDo: afterGap(),
    over: '`slotkeeper status` no longer reports the loss.',
    details: [
      '`slotkeeper status` and the Consul check show the ID. An acknowledgement covers that loss and the earlier ones, never a later one.',
      'Without the command, write the ID into the key `<namespace>/<scope>/slotkeeper/acknowledged_loss` with `consul kv put`.',
      'A gap is CRITICAL. It is a WARNING if the consumer only "may have missed" changes, because a check could not be made.',
    ],
  },
  table_sync_lost: {
    means:
      'The slot through which a subscription was synchronizing a table is lost or invalidated. If the copy of the table had ended, the subscription gets no further changes of it, and logs an error every few seconds.',
    byItself:
      'A copy that had not ended starts again. The report ends when the agent sees the new slot, which it can miss for a small table, or after 24 hours.',
    toDo: hint`${example.recreateSlot()}. It prints a statement for the subscriber that empties a stuck table and has it copied again. Then confirm, to end the report. Save any rows that come from elsewhere first, and drop foreign keys to the table until it is copied. If the statement finds the replication origin in use, repeat it. Never create this slot yourself.`,
    over: 'On the subscriber, `pg_subscription_rel` has the state `r` for every table.',
    details: [
      'A loss during the copy is a WARNING, because the copy may just have ended. A later loss or an invalidation is CRITICAL. Neither delays a switchover, and `slotkeeper slots --history` records the loss.',
      'The subscription would use a slot that you created under this name, and miss changes without an error.',
    ],
  },
  known_fault: {
    means:
      'A member runs a PostgreSQL release with a fault that can break a `ready` slot or hold up a promotion. The verdicts cannot show it.',
    toDo: 'Install the release that the message names, or a later one, and restart the servers, the standbys first. PostgreSQL 13 and older need a major upgrade.',
  },
  cluster_unhealthy: {
    means:
      'The health of the cluster is not OK. CRITICAL: there is no leader, no standby can take over, there are several primaries, a slot is lost, or a loss is not acknowledged. WARNING: a failover would lose something, or there is another problem.',
    toDo: 'Run `slotkeeper status`. It lists each problem with a hint.',
    over: '`slotkeeper status --check` exits with status 0.',
  },
  server_silent: {
    means: 'The agent is running, but its PostgreSQL server has not responded for several minutes.',
    byItself: 'With `ha: manage`, the agent starts a stopped server, unless the cluster is paused.',
    toDo: 'Check the PostgreSQL log on that host. `slotkeeper doctor` shows the error that the agent gets.',
    over: '`slotkeeper list` shows the member as running.',
  },
  consumer_behind: {
    means:
      'The consumer of this slot is lagging or disconnected, or an open transaction holds the slot back. The primary retains WAL for it until the disk is full or `max_slot_wal_keep_size` is reached.',
    toDo: hint`See \`slotkeeper status\` for the cause. Unless it names a transaction or a standby, start the consumer, or find out why it is slow. If the slot is no longer needed, remove it from the configuration, or ${example.dropOnPrimary()}.`,
    over: "The slot's lag in `slotkeeper slots` decreases.",
  },
  slot_without_standby: {
    means: "No standby has a usable copy of this slot. If the primary fails now, the slot's consumer loses changes.",
    byItself: 'Most causes are temporary, but this one has persisted.',
    toDo: '`slotkeeper slots` shows the reason for each standby, and `slotkeeper slots --json` its code. Run `slotkeeper explain <code>` for the fix.',
    over: '`slotkeeper slots` shows the slot as `ready` on a standby.',
  },
} satisfies Readonly<Record<string, Entry>>;
