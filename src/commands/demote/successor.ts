import { currentStatus } from '../../cluster/members.ts';
import { fateOf, isHarmless } from '../../cluster/slot-outlook.ts';
import { standbysIn } from '../../cluster/standby-outlook.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { isPast } from '../../domain/lsn.ts';
import { isStreamOf } from '../../domain/member-stream.ts';
import { sentenceOf } from '../../domain/reason.ts';
import type { ReplicationClient, ServerLook } from '../../domain/server.ts';
import { pause } from '../../postgres/control/pause.ts';
import type { Host } from '../host/host-command.ts';

const confirmsWithinMs = 5_000;
const pollMs = 50;

/** A standby that was set up by hand may have names of its own. */
export function isStreamTo(
  stream: Pick<ReplicationClient, 'applicationName' | 'slotName'>,
  member: string,
  keys: ClusterKeys,
): boolean {
  const slot = keys.members.get(member)?.value?.extras?.primarySlotName ?? null;
  return slot === null ? isStreamOf(stream, member) : stream.slotName === slot;
}

/** Why a switchover from this primary to `successor` would fail, or harm a consumer. */
export function objectionsTo(successor: string, keys: ClusterKeys, self: string, look: ServerLook): readonly string[] {
  if (leaderName(keys) !== self || currentStatus(keys) === null)
    return [`the agent on ${self} has not published the slots, so nothing is known about their copies`];
  const outlook = standbysIn(keys).find(({ member }) => member === successor);
  if (outlook === undefined) return [`${successor} is not a standby`];
  const streams = look.replication.some(
    (client) => client.state === 'streaming' && isStreamTo(client, successor, keys),
  );
  const atRisk = outlook.slots.filter((slot) => !isHarmless(slot));
  return [
    ...(streams ? [] : [`${successor} does not stream from ${self}`]),
    ...(outlook.unfit === null ? [] : [`${successor} cannot be promoted: ${sentenceOf(outlook.unfit)}`]),
    ...atRisk.map((slot) => {
      const why = slot.reason === null ? '' : `: ${sentenceOf(slot.reason)}`;
      return `on ${successor}, slot ${slot.slot} ${fateOf(slot)}${why}`;
    }),
  ];
}

/** Whether the successor has confirmed all WAL, or confirms more of it. The primary lists a stream that hangs as `streaming`. */
export async function confirmsWal({ ports, keys, work, stop }: Host, successor: string): Promise<boolean> {
  const { clock } = work.settings;
  const untilMs = clock.monotonicMs() + confirmsWithinMs;
  let first: ReplicationClient['flushLsn'];
  for (;;) {
    const { replication } = await ports.server.look(stop);
    const stream = replication.find((client) => isStreamTo(client, successor, keys));
    first ??= stream?.flushLsn;
    if (stream?.unconfirmedBytes === 0n || (first !== undefined && isPast(stream?.flushLsn, first))) return true;
    if (clock.monotonicMs() >= untilMs) return false;
    await pause(clock, pollMs, stop);
  }
}
