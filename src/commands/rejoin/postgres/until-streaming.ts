import { describeError } from '../../../base/errors.ts';
import { isPast, type Lsn } from '../../../domain/lsn.ts';
import { senderOf, type ServerLook } from '../../../domain/server.ts';
import { isSameHost } from '../../../domain/url.ts';
import type { Statement } from '../../../postgres/connection/statement.ts';
import { lastComplaint } from '../../../postgres/control/last-complaint.ts';
import { pause } from '../../../postgres/control/pause.ts';
import { runningPostmaster } from '../../../postgres/files/data-directory.ts';
import { writeRecord } from '../../../postgres/sql/write-record.ts';
import { childrenOf, commandLineOf } from '../../../process/process-table.ts';
import { readIntent } from '../../../slots/postgres/copy/copy-staging.ts';
import type { Host } from '../../host/host-command.ts';
import { isStreaming, onPrimary, type Primary } from './primary.ts';

const pollMs = 100;
/** A standby tries to connect every five seconds by default. */
const withoutProgressMs = 30_000;

/**
 * Resolves to the local poll once both servers report the stream, and new WAL has arrived: they also report one that hangs. Throws if
 * the local server exits, or neither replays nor receives WAL.
 */
export async function untilStreaming(host: Host, primary: Primary, slot: string): Promise<ServerLook> {
  const { work, ports, stop } = host;
  const { clock } = work.settings;
  const ask = <Result>(statement: Statement<Result>): Promise<Result> =>
    onPrimary(host, primary.address, (connection) => connection.run(statement, stop));
  let progress = { sign: '', atMs: clock.monotonicMs() };
  let beforeRecord: Lsn | null = null;
  for (;;) {
    const postmaster = await runningPostmaster(work.place.directory);
    if (postmaster === null && (await hasExited(host)))
      throw new Error(`the server has exited: ${await complaintOf(host)}`);
    const look = await ports.server.look(stop).catch(describeError);
    if (typeof look !== 'string' && look.role === 'primary')
      throw new Error(`the server has been promoted beside ${primary.name}; stop it at once, and see its log`);
    if (typeof look !== 'string' && receivesFrom(look, primary)) {
      beforeRecord ??= await ask(writeRecord());
      if (isPast(look.receivedLsn, beforeRecord) && (await ask(isStreaming(slot)))) return look;
    }
    // The titles of these processes name the WAL at which they are, also before the server accepts connections.
    const titles = (postmaster === null ? [] : childrenOf(postmaster)).map(({ pid }) => commandLineOf(pid));
    const sign = titles.filter((title) => /startup +recovering|walreceiver +streaming/.test(title)).join();
    if (sign !== '' && sign !== progress.sign) progress = { sign, atMs: clock.monotonicMs() };
    if (clock.monotonicMs() - progress.atMs >= withoutProgressMs) {
      const unasked = typeof look === 'string' ? ` (${look})` : '';
      throw new Error(`the server is not shown to stream from ${primary.name}${unasked}: ${await complaintOf(host)}`);
    }
    stop.throwIfAborted();
    await pause(clock, pollMs, stop);
  }
}

/** The agent restarts the server for a file copy as soon as it streams, and deletes its intent only after the start. */
async function hasExited({ config, work }: Host): Promise<boolean> {
  const { directory } = work.place;
  return (await readIntent(directory, config.name)) === null && (await runningPostmaster(directory)) === null;
}

function receivesFrom(look: ServerLook, { address }: Primary): boolean {
  const sender = senderOf(look);
  return (
    look.receiver?.status === 'streaming' && sender?.port === address.port && isSameHost(address.host, sender.host)
  );
}

async function complaintOf({ work, stop }: Host): Promise<string> {
  return (await lastComplaint(work, stop)) ?? 'see its log';
}
