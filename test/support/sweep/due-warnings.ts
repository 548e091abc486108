// When a red verdict is right although the failover delivered every row of the table. The rule never consults the program
// under test, and never excuses a green verdict.

import { withinLimit } from './failover.ts';
import type { Pair } from './pair.ts';
import type { State } from './state.ts';
import { rowsOn, type Traffic } from './traffic.ts';

/** Risks that one failover of a killed process does not realize. */
const risks: readonly (readonly [state: RegExp, reason: string])[] = [
  [/\/(fsync|full_page_writes)=off$/, 'a power loss can corrupt the server'],
  [/\/synchronous_commit=off$/, 'a crash loses acknowledged commits'],
  [
    /standby\/(hot_standby_feedback=off|primary_slot_name=|wal_receiver_status_interval=(0|\d{4,}))$/,
    'without feedback through a slot, VACUUM on the primary can remove catalog rows that the copy needs',
  ],
  [
    /\/(max_slot_wal_keep_size|idle_replication_slot_timeout)=[01]$/,
    'a short stall of the consumer invalidates the slot',
  ],
  [/^start\/(keep-size-as-option|reload-blocked)$/, 'the WAL skip would be omitted to save the slot'],
  [/^disk\/.*\/(\d\d?MB-free|no-inodes)$/, 'the disk is full after a few more WAL segments or files'],
  [/^role\/agent\/(nologin|nosuperuser|renamed)$|\/agent-removed$/, 'the agent cannot maintain the copy'],
  [/^role\/standby\/(nologin|noreplication|renamed)$|\/standby-removed$/, 'a standby cannot connect again'],
  [/\/primary\/(consumer-removed$|output_plugin_libraries=)/, 'the consumer cannot connect to the primary again'],
];

/** A healthy pair replicates and delivers a row well within this time. */
const lagMs = 10_000;

/** Null = no warning is due. Call it before the failover. */
export async function dueWarning(state: State, pair: Pair, traffic: Traffic): Promise<string | null> {
  return (await outage(pair, traffic)) ?? risks.find(([name]) => name.test(state.name))?.[1] ?? null;
}

/** What is already broken, as a client sees it. */
async function outage({ primary, standby }: Pair, traffic: Traffic): Promise<string | null> {
  const nowMs = performance.now();
  if (traffic.committedBetween(nowMs - lagMs, nowMs).length === 0)
    return `the primary completes no commit (${traffic.writeError ?? 'they wait'})`;
  const older = traffic.committedBetween(0, nowMs - lagMs);
  const replayed = await withinLimit(rowsOn(standby)).catch(() => null);
  if (replayed === null) return 'the standby answers no query';
  if (!older.every((row) => replayed.includes(row))) return 'the standby lacks commits, which a failover loses';
  if (traffic.consumer !== null && !older.every((row) => traffic.hasReceived(row)))
    return 'the consumer receives nothing from the primary';
  const streams = await primary.query('select from pg_stat_replication where application_name = $1', [standby.name]);
  return streams.length === 0 ? 'the standby does not stream' : null;
}
