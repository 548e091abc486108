import { readWith } from '../../consul/codec/reading.ts';
import { furthestOf } from '../../domain/server.ts';
import { decodeFailsafeCall } from '../../peer/failsafe-call.ts';
import { configOf, freshLook } from '../../turn/select.ts';
import { type Answer, type AnswerContext, json, refusal } from '../http/answer.ts';
import { type CommandTools, sentence } from './command.ts';
import { outcomeOf } from './restart.ts';

/** The leader that asks does not wait longer. */
const takenDownMs = 1_500;

const isOff = refusal(502, 'failsafe_mode is off');

/** `GET /failsafe`: the members that must all agree before the leader may go on without Consul; 502 if failsafe mode is off. */
export function answerFailsafe({ turn: { view } }: AnswerContext): Answer {
  if (configOf(view)?.lead.failsafeMode !== true) return isOff;
  return json(200, Object.fromEntries(view.consul.keys?.failsafe?.value ?? []));
}

/**
 * `POST /failsafe`: a leader that cannot reach Consul asks whether it may go on. The loop decides, so that this member
 * remembers its promise before the leader hears of it. The header `lsn` contains this server's position. An agent that
 * has not read the configuration yet agrees, because it does not know whether failsafe mode is off.
 */
export async function postFailsafe(
  tools: CommandTools,
  { turn: { view } }: AnswerContext,
  body: string,
): Promise<Answer> {
  if (view.config?.lead.failsafeMode === false) return isOff;
  const { value: call, problem } = readWith('body', (complain) => decodeFailsafeCall(body, complain));
  if (call === null) return refusal(400, problem ?? 'the request body does not name the caller');
  const id = tools.nextId();
  tools.ask({ kind: 'failsafe', id, call });
  const outcome = await tools.following.until((now) => outcomeOf(now, id), takenDownMs);
  if (outcome?.kind !== 'accepted')
    return sentence(500, outcome?.kind === 'refused' ? outcome.why : 'no answer in time');
  const look = freshLook(view.local);
  const position = look === null ? null : furthestOf(look);
  return { ...sentence(200, 'Accepted'), ...(position === null ? {} : { headers: { lsn: String(position) } }) };
}
