import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { timesIn } from '../../cluster/config.ts';
import { verdictsOn } from '../../cluster/slot-table.ts';
import { leaderName, type ClusterKeys } from '../../domain/cluster.ts';
import { hasReached } from '../../domain/lsn.ts';
import { isUnready } from '../../domain/slot.ts';
import { storedFiles } from '../../domain/stored-files.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { explainFailure } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** Notes when this command first refused a promotion. In the data directory, which only this member uses. */
const noteName = storedFiles.notReady.name;
/** A note that is older was of another failover. */
const sameFailoverMs = 300_000;

/** What a promotion of this member would mean for the slots. */
export interface Readiness {
  /** Followed slots that are not ready here. */
  readonly missing: readonly string[];
  /** A living standby with as much WAL on which more slots are ready; null = there is none. */
  readonly better: string | null;
}

/**
 * `slotkeeper ready`, for Patroni's `pre_promote`: ends with 1 while another standby would lose fewer slots, so that Patroni
 * gives it the leader key. That is limited to twice `loop_wait` in one failover: a cluster without a primary is worse.
 */
export async function ready(options: AgentFileOptions, terminal: Terminal): Promise<ExitCode> {
  // After a takeover the hook may still be configured. slotkeeper's own election has already considered the slots.
  if (terminal.env['PROMOTED_BY_SLOTKEEPER'] !== undefined) return exitCodes.ok;
  return checkReadiness(options, terminal).catch((error: unknown) => {
    // Status 1 vetoes the promotion, and only a refusal is limited in time.
    const code = explainFailure(error, terminal, false);
    return code === exitCodes.failure ? exitCodes.ok : code;
  });
}

async function checkReadiness(options: AgentFileOptions, terminal: Terminal): Promise<ExitCode> {
  const { name, scope, namespace, postgresql } = await agentConfig(options, terminal);
  const access = { configFile: options.configFile, consul: null, scope, namespace, tokenFile: null };
  return withCluster(access, terminal, async ({ keys }) => {
    const { missing, better } = readinessOf(keys, name);
    const note = join(postgresql.dataDir, noteName);
    const slots = missing.join(', ');
    if (better === null) {
      const isReported = keys.members.get(name)?.value?.extras != null;
      const noneMissing = isReported ? 'every slot is ready here' : 'no agent reports the slots here';
      terminal.out(missing.length === 0 ? noneMissing : `not ready here or on any other standby: ${slots}`);
      return exitCodes.ok;
    }
    const { loopWait } = timesIn(keys);
    if (!(await mayRefuse(note, Date.now(), 2_000 * loopWait))) {
      terminal.err(`slotkeeper: ${better} has more slots ready, but has not taken over; not ready here: ${slots}`);
      return exitCodes.ok;
    }
    terminal.err(`slotkeeper: not ready here: ${slots}; ${better} has more slots ready`);
    return exitCodes.failure;
  });
}

/** If no agent reports any slots, the member counts as ready. */
export function readinessOf(keys: ClusterKeys, name: string): Readiness {
  const { members } = keys;
  const missingOn = (member: string): readonly string[] =>
    verdictsOn(keys, member)
      .filter(isUnready)
      .map(({ slot }) => slot);
  const missing = missingOn(name);
  const position = members.get(name)?.value?.receiveLsn ?? null;
  // Without a position here, no other standby is known to have as much WAL.
  if (position === null) return { missing, better: null };
  const leader = leaderName(keys);
  const better = [...members].find(([other, { session, value }]) => {
    const isStandby = other !== name && other !== leader && session !== null && value?.role === 'replica';
    const hasAll = hasReached(value?.receiveLsn, position);
    return isStandby && hasAll && !value.tags.nofailover && missingOn(other).length < missing.length;
  });
  return { missing, better: better?.[0] ?? null };
}

/**
 * Whether a promotion may still be refused. Notes the first refusal of a failover. If that fails, nothing is refused,
 * because the time could not be limited.
 */
async function mayRefuse(note: string, nowMs: number, limitMs: number): Promise<boolean> {
  const sinceMs = Number(await readFile(note, 'utf8').catch(() => '0'));
  const isSameFailover = nowMs - sinceMs < sameFailoverMs;
  if (isSameFailover) return nowMs - sinceMs < limitMs;
  try {
    await rm(note, { force: true });
    // Nothing is written through a link that somebody has put there.
    await writeFile(note, String(nowMs), { flag: 'wx', mode: 0o600 });
    return true;
  } catch {
    return false;
  }
}
