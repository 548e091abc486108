// The property L2.11: without a primary, a member takes over in bounded time, or `status` prints a command that gives one.

import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { configIn } from '../../../src/cluster/config.ts';
import { impossibleBecause } from '../../../src/cluster/handover-refusal.ts';
import { type Outlook, outlookOf } from '../../../src/cluster/outlook.ts';
import type { Rescue } from '../../../src/cluster/rescue.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys } from '../../../src/consul/codec.ts';
import { encodeFailover } from '../../../src/consul/codec/lead.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import type { FailoverRequest } from '../../../src/domain/lead.ts';
import { simKeys } from '../sim-agent.ts';
import type { LeadWorld } from './lead-world.ts';
import { leaderOf } from './scene-moves.ts';

const lookEveryMs = 500;
/** Sessions expire, a long lease ends, and a former leader is awaited. */
export const takeoverMs = 120_000;
const imminentMs = 8_000;

export interface Operator {
  /** The commands that were run. */
  readonly commands: string[];
  /** What is wrong by now; null = nothing. */
  readonly complaint: () => string | null;
  /** Whether there is a primary, or rightly none because no running member can be one. */
  readonly isDone: () => boolean;
}

function keysIn({ consul }: LeadWorld): ClusterKeys {
  return decodeKeys(simKeys, consul.state.list(simKeys.prefix), (raw) => decodeDynamicConfig(raw, 'manage')).keys;
}

/** Reads `status` until there is a primary, and runs the command that it has printed for `patienceMs`. */
export function callOperator(world: LeadWorld, patienceMs: number): Operator {
  const { time } = world;
  const commands: string[] = [];
  let [complaint, isDone] = [null as string | null, false];
  let [deadlineMs, imminentSinceMs] = [time.nowMs() + takeoverMs + patienceMs, Infinity];
  /** The commands that may be followed by another one. */
  const preliminary = new Set<string>();
  let shown = { command: null as string | null, sinceMs: 0 };

  const look = (): void => {
    const keys = keysIn(world);
    const outlook = outlookOf(keys);
    const said = sayOutlook(outlook);
    const command = outlook.rescue === undefined ? null : commandOfLastHint(said);
    if (command !== shown.command) shown = { command, sinceMs: time.nowMs() };
    imminentSinceMs = isImminent(world, outlook, said) ? Math.min(imminentSinceMs, time.nowMs()) : Infinity;
    const isDue = time.nowMs() - shown.sinceMs >= patienceMs;
    isDone = leaderOf(world) !== null || (isDue && outlook.rescue?.step === 'repair' && canNobodyLead(world));
    if (isDone) return;
    if (time.nowMs() - imminentSinceMs > imminentMs) complaint = `for too long: ${said}`;
    else if (time.nowMs() > deadlineMs) complaint = `no primary after [${commands.join(', ')}]: ${said}`;
    else if (command !== null && isDue && commands.every((each) => preliminary.has(each) && each !== command)) {
      if (isPreliminary(world, outlook.rescue!)) preliminary.add(command);
      complaint = run(world, keys, command, outlook.rescue!);
      commands.push(command);
      deadlineMs = time.nowMs() + takeoverMs + (preliminary.has(command) ? patienceMs : 0);
    }
    if (complaint === null) time.in(lookEveryMs, look, false);
  };
  look();
  return { commands, complaint: () => complaint, isDone: () => isDone };
}

/**
 * A paused cluster starts no server, so only `resume` shows whether a failover is needed as well. A host that has died looks
 * alive until its session ends, so a command may name it; `status` must then print one that works.
 */
function isPreliminary(world: LeadWorld, { step, candidate }: Rescue): boolean {
  return step === 'resume' || (candidate !== null && world.member(candidate.name).agent === null);
}

/** The command that ends the last hint, or that only its risk follows. */
function commandOfLastHint(said: string): string | null {
  const last = said.split('Hint: ').at(-1) ?? '';
  return /(?:^|run )`(slotkeeper [^`]*)`\.(?: Risk: [^`]*)?$/.exec(last)?.[1] ?? null;
}

/** The bid of a dead agent stays until its session ends. */
function isImminent(world: LeadWorld, { successor }: Outlook, said: string): boolean {
  return said.includes('is about to take over') && world.member(successor!).process?.isFrozen === false;
}

function canNobodyLead({ members }: LeadWorld): boolean {
  return members.every(
    ({ agent, host, tags }) =>
      agent === null || host.faults.startFails || tags.nofailover || host.directory !== 'cluster',
  );
}

/** What `slotkeeper failover` with these options writes to the key `failover`. */
export function failoverRequestOf(command: string): FailoverRequest {
  return {
    leader: null,
    candidate: /--candidate (\S+)/.exec(command)?.[1] ?? null,
    scheduledAt: null,
    ...(command.includes('--primary-stopped') ? { force: true, isPrimaryStopped: true } : { force: false }),
  };
}

/** Returns the command's refusal; null = it was accepted. */
function run(world: LeadWorld, keys: ClusterKeys, command: string, rescue: Rescue): string | null {
  world.trace.add('operator', `runs ${command}`);
  world.tally.count(`the operator ran ${command.split(' ')[1]}`);
  if (command === 'slotkeeper resume') {
    world.writeConfig({ ...world.config, pause: false });
    return null;
  }
  const request = failoverRequestOf(command);
  const { candidate } = request;
  const isComplete = world.members.every(({ name }) =>
    rescue.holders.some((holder) => holder.name === name && holder.end),
  );
  // The furthest of all members has every commit. Otherwise the hint has said that some may be lost.
  if (rescue.lacks !== 'none' && !(isComplete && rescue.holders[0]?.name === candidate)) world.writers.forgive();
  world.putByHand(simKeys.failover, encodeFailover(request));
  const refusal = impossibleBecause(request, keys, configIn(keys));
  return refusal === null ? null : `${command}: ${refusal}`;
}
