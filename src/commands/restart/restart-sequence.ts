import * as z from 'zod';
import { describeError } from '../../base/errors.ts';
import { candidatesFor, whyNot } from '../../cluster/candidates.ts';
import { configIn } from '../../cluster/config.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { hasReached } from '../../domain/lsn.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { isUnready } from '../../domain/slot.ts';
import { askMember } from '../../peer/member-rest.ts';
import type { ClusterReading } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import type { ChosenMember } from '../members/members.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { pendingLimits, type RestartStep } from './restart-order.ts';

export interface RestartSequence {
  readonly reading: ClusterReading;
  readonly terminal: Terminal;
  /** `--unready-slots`. */
  readonly acceptsUnreadySlots: boolean;
  /** The limit for each wait. */
  readonly waitMs: number;
  /** Both print their result. */
  readonly restart: (member: ChosenMember) => Promise<ExitCode>;
  readonly switchOver: (leader: string) => Promise<ExitCode>;
}

/** Runs the steps one at a time, waits after each until the member is back in service, and stops at the first failure. */
export async function runRestarts(sequence: RestartSequence, steps: readonly RestartStep[]): Promise<ExitCode> {
  const { terminal } = sequence;
  for (const [at, { kind, name }] of steps.entries()) {
    const left = new Set(steps.slice(at + 1).map((step) => step.name));
    const skipped = left.size === 0 ? '' : `; not restarted: ${[...left].join(', ')}`;
    try {
      const work = kind === 'restart' ? restartStep(sequence, name) : switchoverStep(sequence, name);
      await unlessInterrupted(work, terminal, `a ${kind} of ${name} that has begun continues${skipped}`);
    } catch (error) {
      if (terminal.stop.aborted) throw error;
      terminal.err(`Stopped: ${describeError(error)}${skipped}`);
      return exitCodes.failure;
    }
  }
  return exitCodes.ok;
}

async function restartStep(sequence: RestartSequence, name: string): Promise<void> {
  const before = await untilQuiet(sequence);
  const leader = leaderName(before);
  const { member } = memberIn(before, name);
  const isStandby = name !== leader && member.role !== 'primary';
  if (isStandby && leader !== null && member.state === 'running' && pendingLimits(member, 'lowered').length > 0)
    await untilLimitsReplayed(sequence, memberIn(before, leader), name);
  await restartMember(sequence, before, name);
  if (!isStandby) return;
  const after = await until(sequence, (keys) => notBackBecause(name, before, keys));
  // The start of a stopped server also succeeds with its last working settings.
  if (member.state !== 'running') expectNewSettings(memberIn(after, name));
}

async function switchoverStep(sequence: RestartSequence, name: string): Promise<void> {
  await untilQuiet(sequence);
  const before = await until(sequence, (keys) => noSuccessorBecause(sequence, keys));
  const startedAt = async (): Promise<string> =>
    (await statusOf(sequence, memberIn(before, name))).postmaster_start_time;
  const formerStart = await startedAt();
  if ((await sequence.switchOver(name)) !== exitCodes.ok) throw new Error(`the switchover from ${name} failed`);
  const after = await until(sequence, (keys) => notBackBecause(name, before, keys));
  // The leader of a standby cluster hands over without a restart.
  if ((await startedAt()) === formerStart) {
    await restartMember(sequence, after, name);
    await until(sequence, (keys) => notBackBecause(name, after, keys));
    return;
  }
  expectNewSettings(memberIn(after, name));
  sequence.terminal.out(`Success: restart on member ${name}`);
}

function expectNewSettings({ name, member }: ChosenMember): void {
  const lowered = pendingLimits(member, 'lowered');
  const unapplied = [...member.pendingRestartReason.keys()].filter((setting) => !lowered.includes(setting));
  if (unapplied.length > 0) throw new Error(`${name} runs with the last working settings of ${unapplied.join(', ')}`);
}

async function restartMember({ restart }: RestartSequence, keys: ClusterKeys, name: string): Promise<void> {
  if ((await restart(memberIn(keys, name))) !== exitCodes.ok) throw new Error(`the restart of ${name} failed`);
}

/** Waits until no standby is restarting for a slot. Throws if the order of the steps no longer fits the cluster. */
async function untilQuiet(sequence: RestartSequence): Promise<ClusterKeys> {
  const keys = await until(sequence, ({ restartTurn }) =>
    restartTurn?.session == null ? null : `${restartTurn.value ?? 'a standby'} is restarting to copy a slot`,
  );
  if (leaderName(keys) !== leaderName(sequence.reading.keys)) throw new Error('the leader has changed');
  return keys;
}

/** A standby can start with a lower limit only after it has replayed the primary's start with that limit. */
async function untilLimitsReplayed(sequence: RestartSequence, leader: ChosenMember, name: string): Promise<void> {
  const { xlog, pending_restart: isPending } = await statusOf(sequence, leader);
  if (isPending === true || xlog.location === undefined) return;
  const target = BigInt(xlog.location);
  await until(sequence, (keys) =>
    hasReached(keys.members.get(name)?.value?.replayLsn, target)
      ? null
      : `${name} has not replayed the restart of ${leader.name}`,
  );
}

function noSuccessorBecause({ acceptsUnreadySlots }: RestartSequence, keys: ClusterKeys): string | null {
  const occasion = { kind: 'switchover', config: configIn(keys), acceptsUnreadySlots } as const;
  if (candidatesFor(keys, occasion).length > 0) return null;
  const others = [...keys.members.keys()].filter((name) => name !== leaderName(keys));
  return [
    'no member can take over',
    ...others.flatMap((name) => whyNot(keys, name, occasion) ?? []).map(sentenceOf),
  ].join('; ');
}

/** Resolves to the first keys for which there is no obstacle. Throws with the last obstacle when the time is up. */
async function until(
  { reading, terminal, waitMs }: RestartSequence,
  obstacleIn: (keys: ClusterKeys) => string | null,
): Promise<ClusterKeys> {
  const quietUntilMs = performance.now() + 3_000;
  let printed: string | null = null;
  const { keys, obstacle } = await waitForKeys(reading, waitMs, terminal.stop, (now) => {
    const found = obstacleIn(now);
    if (found !== null && found !== printed && performance.now() > quietUntilMs) {
      terminal.out(`Waiting: ${found}`);
      printed = found;
    }
    return { isEnough: found === null, seen: { keys: now, obstacle: found } };
  });
  if (obstacle !== null) throw new Error(`${obstacle} (waited ${waitMs / 1_000} s)`);
  return keys;
}

function memberIn(keys: ClusterKeys, name: string): ChosenMember {
  const member = keys.members.get(name)?.value ?? null;
  if (member === null) throw new Error(`${name} is no longer a member`);
  return { name, member };
}

const status = z.object({
  postmaster_start_time: z.string(),
  pending_restart: z.boolean().optional(),
  xlog: z.object({ location: z.number().optional() }),
});

/** From the member itself, whose key in Consul can be a moment behind. */
async function statusOf(
  { reading, terminal }: RestartSequence,
  { name, member }: ChosenMember,
): Promise<z.infer<typeof status>> {
  const request = { method: 'GET', path: '/patroni', timeoutMs: 10_000, member: name } as const;
  const reply = await askMember(reading.access.rest, member.apiUrl ?? '', request, terminal.stop);
  const parsed = status.safeParse(reply.status === 200 ? JSON.parse(reply.text) : null);
  if (!parsed.success) throw new Error(`${name} does not report a running server (status code ${reply.status})`);
  return parsed.data;
}

/**
 * What a standby still lacks after it, or its upstream, was restarted; null = it is back in service. `before`: the keys
 * from before that restart. A slot that was not ready then is not waited for.
 */
export function notBackBecause(name: string, before: ClusterKeys, now: ClusterKeys): string | null {
  const [was, key] = [before.members.get(name), now.members.get(name)];
  if (key?.session == null || key.value === null) return `the agent of ${name} is not running`;
  const { state, role, replicationState, tags, extras, slots } = key.value;
  if (state !== 'running') return `${name} is ${state}`;
  if (role !== 'replica') return `${name} is not a standby`;
  if (tags.nostream || leaderName(now) === null) return null;
  const since = extras?.receivesSinceMs ?? null;
  const isStale = since === null ? key.modifyIndex === was?.modifyIndex : since === was?.value?.extras?.receivesSinceMs;
  if (replicationState !== 'streaming' || isStale) return `${name} is not streaming`;
  const unreadyBefore = [...(was?.value?.slots.values() ?? [])].filter(isUnready).map(({ slot }) => slot);
  const unready = [...slots.values()].filter((one) => isUnready(one) && !unreadyBefore.includes(one.slot));
  return unready.length === 0 ? null : `slots are not ready on ${name}: ${unready.map(({ slot }) => slot).join(', ')}`;
}
