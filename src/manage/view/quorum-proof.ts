import { promiseUnder } from '../../cluster/sync.ts';
import { type CommitRule, commitRule, implies, parseCommitRule } from '../../domain/commit-rule.ts';
import { hasReached } from '../../domain/lsn.ts';
import type { ReplicationClient, ServerLook } from '../../domain/server.ts';
import { confirmsCommits } from '../../domain/service.ts';
import { waitsForever } from '../../domain/synchronous.ts';
import type { LeadMemory, QuorumMemory, RuleProof } from '../../turn/lead-state.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { isOwnStream } from './member-streams.ts';
import { fellShortAfter } from './own-data.ts';
import { replacedStandbysAfter } from './replaced-standbys.ts';

type Streams = LeadMemory['memberStreams'];

/** The shortest time between two writes of the key `sync` that only advance positions. */
const refreshMs = 1_000;

/** What the key `sync` may promise under this leader: its value as last read, then those of unanswered writes. */
export function possiblePromises({ consul, self, memory }: View): readonly CommitRule[] {
  return [promiseUnder(consul.keys, self.name), ...(memory.lead.syncAttempted?.promises ?? [])];
}

/** The rule that is known to hold for every acknowledged commit, and to stay in force; null = none yet. */
export function provenRule(view: View): CommitRule | null {
  const look = freshLook(view.local);
  const { quorum, configured } = view.memory.lead;
  const isProven = quorum.proof?.isComplete === true && quorum.proof.configuredAtMs === configured.atMs;
  return isProven && look !== null && isSettled(view, look)
    ? parseCommitRule(look.settings.synchronousStandbyNames)
    : null;
}

/** The memory after a poll that began at `startedAtMs`. */
export function quorumAfter(view: View, look: ServerLook, startedAtMs: number, streams: Streams): QuorumMemory {
  const own = fellShortAfter(view, look);
  if (look.role !== 'primary') return { proof: null, isBreached: false, ...own };
  const { quorum, configured } = view.memory.lead;
  const rule = parseCommitRule(look.settings.synchronousStandbyNames);
  const strangers = rule.names.reduce((sum, name) => sum + strangersNamed(look, streams, name), 0);
  const isProvable = rule.count > 0 && strangers === 0 && startedAtMs >= configured.atMs && isSettled(view, look);
  const replaced = replacedStandbysAfter(view, look, streams);
  // What a standby confirmed before its data was replaced proves nothing.
  const proof =
    isProvable && !rule.names.some((name) => replaced.includes(name)) ? proofAfter(view.memory.lead, look, rule) : null;
  const enforced = commitRule(rule.count - strangers, rule.names);
  const isInDoubt = quorum.isBreached && proof?.isComplete !== true;
  const isKept = (promise: CommitRule): boolean =>
    waitsForever(look.settings.synchronousStandbyNames) || implies(enforced, promise);
  const isBroken = (promise: CommitRule): boolean => promise.count > 0 && (isInDoubt || !isKept(promise));
  const refresh =
    quorum.refresh !== undefined && view.nowMs - quorum.refresh.atMs < refreshMs
      ? quorum.refresh
      : { index: view.consul.keys?.sync?.modifyIndex ?? 0, atMs: view.nowMs };
  return { proof, isBreached: possiblePromises(view).some(isBroken), replaced, refresh, ...own };
}

/** How many connections could acknowledge a commit under this member's name without being the member. */
export function strangersNamed(look: ServerLook, streams: Streams, name: string): number {
  const rows = look.replication.filter(
    ({ applicationName, state }) => state !== 'backup' && applicationName.toLowerCase() === name.toLowerCase(),
  );
  const isMemberAmongThem = rows.some((row) => row.applicationName === name && isOwnStream(streams, row));
  return isMemberAmongThem ? rows.length - 1 : rows.length;
}

/** Whether the setting in force is the last one that the agent wrote, and no other is on its way. */
function isSettled({ memory, running }: View, { settings }: ServerLook): boolean {
  const isChanging = [...running.values()].some(({ action }) => 'plan' in action);
  return !isChanging && memory.lead.configured.plan?.synchronousStandbyNames === settings.synchronousStandbyNames;
}

/** The position comes from the second poll, since walsenders and the checkpointer each reload in their own time. */
function proofAfter(
  { quorum: { proof }, configured }: LeadMemory,
  look: ServerLook,
  rule: CommitRule,
): RuleProof | null {
  const confirming = look.replication.filter((row) => rule.names.includes(row.applicationName) && isConfirming(row));
  if (proof?.configuredAtMs !== configured.atMs) {
    const isInForce = look.checkpointerListens && confirming.length >= rule.count;
    return isInForce ? { configuredAtMs: configured.atMs, from: null, isComplete: false } : null;
  }
  const from = proof.from ?? look.currentLsn;
  const arrived = confirming.filter((row) => from !== null && hasReached(row.flushLsn ?? row.replayLsn, from));
  return { ...proof, from, isComplete: proof.isComplete || arrived.length >= rule.count };
}

function isConfirming({ state, syncState }: ReplicationClient): boolean {
  return state === 'streaming' && confirmsCommits(syncState);
}
