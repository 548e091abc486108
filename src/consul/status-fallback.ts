import { readWith } from './codec/reading.ts';
import { decodeStatus, encodeStatus } from './codec/status.ts';
import type { ScopeKeys } from './keys.ts';
import type { ConsulPort } from './port.ts';

/** Rewrites `status` in format version 1, for a leader whose agent exits. The next one may be of an older release. */
export async function leaveStatusInFirstFormat(
  consul: Pick<ConsulPort, 'readPrefix' | 'transact'>,
  keys: ScopeKeys,
  session: string,
  signal: AbortSignal,
): Promise<void> {
  const { entries } = await consul.readPrefix(keys.status, { index: 0, waitMs: 0, signal });
  const entry = entries.find(({ key }) => key === keys.status);
  if (entry === undefined) return;
  const { value: status, problem } = readWith(entry.key, (complain) => decodeStatus(entry.value ?? '', complain));
  if (problem !== null || status?.extras?.isCompact !== true) return;
  const value = encodeStatus({ ...status, extras: { ...status.extras, isCompact: false } });
  await consul.transact(
    [
      { verb: 'check-session', key: keys.leader, session },
      { verb: 'cas', key: keys.status, value, index: entry.modifyIndex },
    ],
    signal,
  );
}
