import { describeError } from '../../base/errors.ts';
import { sizeText } from '../../base/size.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { type Lsn, maxLsn } from '../../domain/lsn.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import { furthestOf, type ServerLook } from '../../domain/server.ts';
import { dryTurn } from '../../dry-turn.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { freeBytesAt } from '../../postgres/files/free-space.ts';
import { onwardObstacle } from '../../postgres/wal/wal-room.ts';
import { freshLook, logicalSlots } from '../../view/select.ts';
import { dueAtPromotion, mostAheadBytes } from '../../view/slots/positions.ts';
import { slotsLostBySkip } from '../../view/slots/wal-limit.ts';
import { UsageError } from '../failure.ts';
import { programVersion } from '../version.ts';

/** The position that `promote` skips to; null = no skip is needed or possible. `given`: the value of `--beyond`. */
export async function skipTarget(
  config: AgentConfig,
  look: ServerLook,
  given: Lsn | null,
  warn: (text: string) => void,
  signal: AbortSignal,
): Promise<Lsn | null> {
  if (given === null && logicalSlots(look).length === 0) return null;
  const end = furthestOf(look) ?? 0n;
  const published = await publishedTarget(config, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    if (given !== null) return null;
    warn(
      `the consumers' positions are unknown (${describeError(error)}); skipping ${sizeText(Number(mostAheadBytes))} of WAL`,
    );
    return end + mostAheadBytes;
  });
  const beyond = maxLsn(published ?? 0n, given ?? 0n);
  if (beyond <= end) return null;
  const obstacle = await obstacleTo(config, look, end, beyond);
  if (obstacle === null) return beyond;
  if (beyond === given) throw new UsageError(`the server cannot skip to --beyond: ${obstacle}`);
  warn(`no WAL is skipped, so consumers that are ahead will miss changes: ${obstacle}`);
  return null;
}

async function publishedTarget(config: AgentConfig, signal: AbortSignal): Promise<Lsn | null> {
  const { view } = await dryTurn(config, programVersion(), 'assumed', signal);
  if (view.memory.lastStatus === null) throw new Error('no primary has published a status');
  if (freshLook(view.local) === null) throw new Error('the server did not answer');
  return dueAtPromotion(view);
}

async function obstacleTo(
  { postgresql }: AgentConfig,
  look: ServerLook,
  end: Lsn,
  beyond: Lsn,
): Promise<string | null> {
  if (!look.privileges.switchWal) return sentenceOf({ code: 'no_privilege_to_pass' });
  const [slot] = slotsLostBySkip(look, beyond);
  if (slot !== undefined) {
    const why: Reason = { code: 'skip_exceeds_limit', slot };
    return sentenceOf(why);
  }
  const freeBytes = await freeBytesAt(dataDirectory(postgresql.dataDir).wal);
  return onwardObstacle({ end, oldest: null, keepBytes: null }, beyond, freeBytes);
}
