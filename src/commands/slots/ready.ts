import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { whyNot } from '../../cluster/candidates.ts';
import { isPausedIn, timesIn } from '../../cluster/config.ts';
import { lagInElection, patroniNameOf, patroniRefuses } from '../../cluster/patroni-election.ts';
import { slotsToKeep } from '../../cluster/slot-risk.ts';
import { columnOf } from '../../cluster/slot-table.ts';
import { leaderName, type ClusterKeys, type Member, type PatroniCandidate } from '../../domain/cluster.ts';
import { hasReached } from '../../domain/lsn.ts';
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
  /** Followed slots that are not known to be ready here. */
  readonly missing: readonly string[];
  /** A standby with as much WAL that Patroni would promote, and on which every slot is ready; null = there is none. */
  readonly better: string | null;
}

/**
 * `slotkeeper ready`, for Patroni's `pre_promote`: ends with 1 while this standby lacks a slot and another has them all, so that
 * Patroni gives that one the leader key. Refusals are limited to twice `loop_wait` in one failover: a cluster without a primary is worse.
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
      terminal.out(
        missing.length === 0
          ? (whyUnknown(keys, name) ?? 'every protected slot is ready here')
          : `no better standby can take over; not known to be ready here: ${slots}`,
      );
      return exitCodes.ok;
    }
    const { loopWait } = timesIn(keys);
    if (!(await mayRefuse(note, Date.now(), 2_000 * loopWait))) {
      terminal.err(
        `slotkeeper: ${better} has more slots ready, but has not taken over; not known to be ready here: ${slots}`,
      );
      return exitCodes.ok;
    }
    terminal.err(`slotkeeper: not known to be ready here: ${slots}; ${better} has more slots ready`);
    return exitCodes.failure;
  });
}

/** Why the keys do not tell whether the slots are ready on this member; null = they tell. */
export function whyUnknown(keys: ClusterKeys, name: string): string | null {
  const own = keys.members.get(name);
  if (own?.session == null || own.value?.extras == null) return 'no agent reports the slots here';
  return keys.status?.value?.extras == null ? "no agent has reported the primary's slots" : null;
}

/**
 * A refusal keeps this member out of Patroni's election for `ttl`. So the other standby must be shown to have every slot: one that is
 * only better might defer to this member in turn. A former primary has no verdicts until there is a new leader, and Patroni may have
 * dropped its slots. A member without an agent counts as ready.
 */
export function readinessOf(keys: ClusterKeys, name: string): Readiness {
  const own = keys.members.get(name);
  if (own?.session == null || own.value === null) return { missing: [], better: null };
  const self = own.value;
  const missing = missingOn(keys, name);
  // A paused Patroni elects nobody else.
  if (missing.length === 0 || isPausedIn(keys)) return { missing, better: null };
  const complete = [...keys.members.keys()].filter((member) => missingOn(keys, member).length === 0);
  const better = complete.find((other) => wouldTakeOver(keys, other, self) && !mayGiveWay(keys, other, name, complete));
  return { missing, better: better ?? null };
}

function missingOn(keys: ClusterKeys, member: string): readonly string[] {
  const { verdictOn } = columnOf(keys, member);
  return slotsToKeep(keys.status?.value).filter((slot) => verdictOn(slot, 'logical')?.verdict.kind !== 'ready');
}

/**
 * Whether Patroni may prefer a member that lacks a slot to this standby, by site or by priority. The standby would then wait for the
 * member that has refused, or leave the promotion to a worse one. `complete`: the members that have every slot.
 */
function mayGiveWay(keys: ClusterKeys, name: string, refusing: string, complete: readonly string[]): boolean {
  const candidates = candidatesIn(keys);
  const own = candidates.get(patroniNameOf(keys, name));
  // The refusing member's site may be the preferred one by now.
  if (own === undefined || own.site !== candidates.get(patroniNameOf(keys, refusing))?.site) return true;
  const isAtLeadersSite = own.site === keys.status?.value?.currentSite;
  const harmless = new Set(complete.map((member) => patroniNameOf(keys, member)));
  return [...candidates]
    .filter(([other]) => !harmless.has(other))
    .some(([, { site, tags }]) =>
      site === own.site ? tags.failoverPriority > own.tags.failoverPriority : !isAtLeadersSite,
    );
}

/** Patroni's own keys come first, because an agent may have another file, or may not have reloaded it. */
function candidatesIn({ patroniCandidates, members }: ClusterKeys): ReadonlyMap<string, PatroniCandidate> {
  return (
    patroniCandidates ?? new Map([...members].flatMap(([name, { value }]) => (value === null ? [] : [[name, value]])))
  );
}

/** Whether Patroni would promote this standby. It gives way to a member that has refused, if that has more WAL. */
function wouldTakeOver(keys: ClusterKeys, name: string, refusing: Member): boolean {
  const other = keys.members.get(name)?.value;
  const position = refusing.receiveLsn;
  if (other == null || name === leaderName(keys) || position === null || !hasReached(other.receiveLsn, position))
    return false;
  const status = keys.status?.value;
  const lacks = status == null ? null : lagInElection(keys, status, position);
  return (whyNot(keys, name, { kind: 'election' }) ?? patroniRefuses(keys, name, lacks)) === null;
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
