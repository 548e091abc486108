import { describeError } from '../../base/errors.ts';
import { titled } from '../../base/titled.ts';
import {
  type HandoverKind,
  heldBackBecause,
  impossibleBecause,
  isPromotionOpen,
  withReason,
} from '../../cluster/handover-refusal.ts';
import { encodeFailover } from '../../consul/codec/lead.ts';
import type { TxnOperation } from '../../consul/port.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { configOf, isPaused, timesOf } from '../../turn/select.ts';
import { type Answer, type AnswerContext, refusal } from '../http/answer.ts';
import { nothingRead } from './cluster.ts';
import { type CommandTools, isTrue, readCommand, sentence, writeTimeoutMs } from './command.ts';
import { readSchedule, type Schedule } from './schedule.ts';

/**
 * `POST /switchover` and `/failover`: checks what can be checked at once, and writes the request to the key `failover`.
 * Unless it is scheduled for later, the answer waits until another member leads.
 */
export async function postSwitchover(
  tools: CommandTools,
  path: HandoverKind,
  moment: AnswerContext,
  body: string,
): Promise<Answer> {
  const command = readCommand(body, false);
  if (command.kind === 'refused') return command.answer;
  const { view } = moment.turn;
  const { keys } = view.consul;
  if (keys === null) return nothingRead();
  const { fields } = command;
  const leader = nameIn(fields['leader']);
  const candidate = nameIn(fields['candidate']) ?? nameIn(fields['member']);
  // As in Patroni, the site does not matter if a candidate is named.
  const site = path === 'switchover' && candidate === null ? nameIn(fields['site']) : null;
  const pause = isPaused(view);
  const given = fields['scheduled_at'] ?? null;
  const schedule = given === null || given === '' ? null : scheduleOf(given, path, pause, moment.nowWallMs);
  // A failover that names the present leader is a switchover.
  const action = path === 'failover' && leader !== null ? 'switchover' : path;

  if (path === 'failover' && candidate === null)
    return sentence(400, 'Failover could be performed only to a specific candidate');
  if (path === 'switchover' && leader === null)
    return sentence(400, 'Switchover could be performed only from a specific leader');
  if (schedule?.kind === 'refused') return sentence(schedule.status, schedule.why);
  if (pause && candidate === null)
    return sentence(400, 'Switchover is possible only to a specific candidate in a paused state');
  if (leader === candidate) return sentence(400, 'Switchover target and source are the same');
  const scheduledAt = schedule?.at ?? null;
  const request = {
    leader,
    candidate,
    scheduledAt,
    force: isTrue(fields['force']),
    ...(site === null ? {} : { site }),
  };
  const why = schedule === null ? impossibleBecause(request, keys, configOf(view)) : null;
  if (why !== null) return sentence(412, why);

  const value = encodeFailover(request);
  const written = await write(tools, setOver(tools, keys, value));
  if (written.kind === 'unreachable') return sentence(503, `failed to write failover key into DCS: ${written.why}`);
  if (written.kind === 'refused') return sentence(503, 'failed to write failover key into DCS');
  if (schedule !== null) return sentence(202, `${titled(action)} scheduled`);
  const timeoutMs = Math.max(10, timesOf(view).loopWait) * 2_000;
  const before = leaderName(keys);
  let heldBack: string | null = null;
  const answer = await tools.following.until((now) => {
    heldBack = heldBackBecause(now.turn.view.consul.keys) ?? heldBack;
    return resultOf(now, { action, candidate, before, index: written.index, heldBack });
  }, timeoutMs);
  return answer ?? sentence(503, withReason(`${titled(action)} status unknown`, heldBack));
}

/** `DELETE /switchover`: cancels a scheduled switchover. */
export async function deleteSwitchover(tools: CommandTools, moment: AnswerContext): Promise<Answer> {
  const { keys } = moment.turn.view.consul;
  if (keys === null) return nothingRead();
  const { failover } = keys;
  if (failover?.value?.scheduledAt == null) return sentence(404, 'no switchover is scheduled');
  const written = await write(tools, [{ verb: 'delete-cas', key: tools.failoverKey, index: failover.modifyIndex }]);
  if (written.kind === 'unreachable') return refusal(503, `could not cancel the switchover: ${written.why}`);
  return written.kind === 'refused'
    ? refusal(409, 'the request was changed concurrently; check it and try again')
    : sentence(200, 'scheduled switchover deleted');
}

function scheduleOf(given: unknown, action: HandoverKind, pause: boolean, nowWallMs: number): Schedule {
  if (action === 'failover') return { kind: 'refused', status: 400, why: "Failover can't be scheduled" };
  if (pause) return { kind: 'refused', status: 400, why: "Can't schedule switchover in the paused state" };
  return readSchedule(given, action, nowWallMs);
}

function nameIn(value: unknown): string | null {
  return typeof value === 'string' && value !== '' ? value : null;
}

/** Replaces only the request that was read, or none, so that a request that was written meanwhile is not lost. */
function setOver(
  { failoverKey: key }: CommandTools,
  { failover }: ClusterKeys,
  value: string,
): readonly TxnOperation[] {
  return [{ verb: 'cas', key, value, index: failover?.modifyIndex ?? 0 }];
}

type Write =
  | { readonly kind: 'done'; readonly index: number }
  | { readonly kind: 'refused' }
  | { readonly kind: 'unreachable'; readonly why: string };

async function write({ consul }: CommandTools, operations: readonly TxnOperation[]): Promise<Write> {
  try {
    const result = await consul.transact(operations, AbortSignal.timeout(writeTimeoutMs));
    return result.kind === 'done' ? { kind: 'done', index: result.entries[0]?.modifyIndex ?? 0 } : { kind: 'refused' };
  } catch (error) {
    return { kind: 'unreachable', why: describeError(error) };
  }
}

/** The result of the request; null = none yet. Keys that are older than the request are ignored. */
function resultOf(
  { turn: { view } }: AnswerContext,
  asked: {
    readonly action: HandoverKind;
    readonly candidate: string | null;
    readonly before: string | null;
    readonly index: number;
    readonly heldBack: string | null;
  },
): Answer | null {
  const { keys } = view.consul;
  if (keys === null || keys.index < asked.index || isPromotionOpen(keys)) return null;
  const leader = leaderName(keys);
  const done = titled(asked.action).replace(/over$/, 'ed over');
  if (leader !== null && leader !== asked.before) {
    return asked.candidate === null || asked.candidate === leader
      ? sentence(200, `Successfully ${done.toLowerCase()} to "${leader}"`)
      : sentence(200, `${done} to "${leader}" instead of "${asked.candidate}"`);
  }
  const { failover } = keys;
  const isVoid = failover === null || (failover.value?.leader === null && failover.value.candidate === null);
  return isVoid ? sentence(503, withReason(`${titled(asked.action)} failed`, asked.heldBack)) : null;
}
