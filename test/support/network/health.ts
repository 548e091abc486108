import { decodeSlotHistory } from '../../../src/consul/codec/history.ts';
import type { SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import { eventually } from '../eventually.ts';
import type { Member } from './hosts.ts';
import type { Lab } from './lab.ts';

export interface Roles {
  readonly leader: Member;
  /** The synchronous standby, if there is one. */
  readonly first: Member;
  readonly second: Member;
  readonly isSynchronous: boolean;
}

export async function slotHistoryOf(lab: Lab): Promise<readonly SlotHistoryEntry[]> {
  const raw = await eventually(async () => JSON.stringify((await lab.consul.read('slot_history')) ?? []), {
    what: 'the key slot_history',
    timeoutMs: 60_000,
    intervalMs: 500,
  });
  const unreadable = (): never => {
    throw new Error(`slot_history is invalid: ${raw}`);
  };
  return decodeSlotHistory(raw, unreadable) ?? unreadable();
}

/** The slots that are not recorded as lost. */
async function liveSlots(lab: Lab): Promise<string[]> {
  const gaps = (await slotHistoryOf(lab)).flatMap((entry) => entry.gaps);
  return [...lab.slots].filter((name) => !gaps.some(({ slot, to }) => slot === name && to === null));
}

async function usableSlots(lab: Lab, leader: Member, standby: Member): Promise<string[]> {
  if (lab.options.agent === 'patroni') {
    const key = (await lab.consul.read(`members/${standby}`)) as { readonly replication_state?: string } | null;
    if (key?.replication_state !== 'streaming') throw new Error(`the key of ${standby} does not say streaming`);
    // Patroni can copy a slot whose WAL the standby lacks. It restarts the standby for another copy up to 20 s later.
    const rows = await lab.sql<{ slot_name: string }>(
      standby,
      `SELECT slot_name FROM pg_replication_slots WHERE wal_status <> 'lost' AND EXISTS (
         SELECT FROM pg_ls_waldir() WHERE length(name) = 24 AND restart_lsn - (substr(name, 9, 8) || '/0')::pg_lsn
           >= ('x' || right(name, 8))::bit(32)::bigint * pg_size_bytes(current_setting('wal_segment_size')))`,
    );
    return rows.map((row) => row.slot_name);
  }
  const { successor, standbys } = await lab.outlook(leader);
  if (successor === null) throw new Error('no member could take over');
  const slots = standbys.find(({ member }) => member === standby)?.slots ?? [];
  return slots.filter(({ outcome }) => outcome === 'goes_on' || outcome === 'repeats').map(({ slot }) => slot);
}

/** Throws unless a primary accepts writes and both standbys stream from it and have every slot. */
async function healthyRoles(lab: Lab): Promise<Roles> {
  const leader = lab.writer.primary;
  if (leader === undefined) throw new Error('no server accepts writes');
  const [first, second] = await lab.sql<{ name: Member; sync: boolean }>(
    leader,
    `SELECT application_name AS name, bool_or(sync_state IN ('sync', 'quorum')) AS sync FROM pg_stat_replication
     WHERE application_name ~ '^n[123]$' AND state = 'streaming' AND reply_time > now() - interval '3 s'
     GROUP BY name ORDER BY sync DESC, name`,
  );
  if (first === undefined || second === undefined)
    throw new Error(`streaming from ${leader}: ${first?.name ?? 'no standby'}`);
  const config = (await lab.consul.read('config')) as { readonly synchronous_mode: boolean | 'quorum' };
  if ((config.synchronous_mode !== false) !== first.sync || (config.synchronous_mode === 'quorum') !== second.sync)
    throw new Error('replication does not match synchronous_mode');
  if (first.sync) {
    const sync = (await lab.consul.read('sync')) as { readonly sync_standby: string | null } | null;
    const names = second.sync ? `${first.name},${second.name}` : first.name;
    if (sync?.sync_standby?.split(',').sort().join(',') !== names)
      throw new Error(`the key sync does not name ${names}`);
  }
  const wanted = await liveSlots(lab);
  for (const { name } of [first, second]) {
    const usable = await usableSlots(lab, leader, name);
    const lacking = wanted.filter((slot) => !usable.includes(slot));
    if (lacking.length > 0) throw new Error(`not ready on ${name}: ${lacking.join(', ')}`);
  }
  return { leader, first: first.name, second: second.name, isSynchronous: first.sync };
}

/** Waits until the cluster has been healthy for `forMs` without interruption. */
export function untilHealthy(lab: Lab, forMs = 0): Promise<Roles> {
  let sinceMs: number | undefined;
  let noted = '';
  const check = async (): Promise<Roles | false> => {
    const roles = await healthyRoles(lab).catch((error: unknown) => {
      sinceMs = undefined;
      if (String(error) !== noted) lab.note(`not healthy: ${String(error)}`);
      noted = String(error);
      throw error;
    });
    sinceMs ??= performance.now();
    return performance.now() - sinceMs >= forMs && roles;
  };
  return eventually(check, { what: 'a healthy cluster', timeoutMs: 180_000, intervalMs: 1_000 });
}

/** Waits until the consumer of every live slot has the newest row or a later one. */
export async function untilConsumed(lab: Lab, timeoutMs = 120_000): Promise<void> {
  const newest = lab.writer.writes.at(-1)?.id ?? 0;
  for (const [name, consumer] of lab.consumers) {
    await eventually(
      async () => [...(await consumer.received())].some((id) => id >= newest) || !(await liveSlots(lab)).includes(name),
      { what: `row ${newest} at the consumer ${name}`, timeoutMs, intervalMs: 500 },
    );
  }
}
