import { cloneSource, leaderSource } from '../../manage/plan/source.ts';
import type { Answer } from '../http/answer.ts';
import { type CommandTools, isTrue, readCommand, sentence } from './command.ts';
import { outcomeOf } from './restart.ts';

/** The loop answers a request within milliseconds. If it hangs, the client waits no longer than this. */
const takenDownMs = 5_000;

/** `POST /reload`: answered before it is done, as in Patroni. */
export function postReload(reload: () => void): Answer {
  reload();
  return sentence(202, 'reload scheduled');
}

/** `POST /reinitialize`: answers when the work has begun, or says why it does not begin. */
export async function postReinitialize(tools: CommandTools, body: string): Promise<Answer> {
  const command = readCommand(body, true);
  if (command.kind === 'refused') return command.answer;
  const { fields } = command;
  const fromLeader = isTrue(fields['from_leader']);
  // Without a source, the loop refuses the request.
  const from = await tools.following.until(({ turn }) => (fromLeader ? leaderSource : cloneSource)(turn.view), 0);
  const obstacle = from === null ? null : ((await tools.copyObstacle?.(from.source)) ?? null);
  if (obstacle !== null) return sentence(503, `reinitialize refused, nothing was changed: ${obstacle}`);
  const id = tools.nextId();
  tools.ask({ kind: 'reinitialize', id, force: isTrue(fields['force']), fromLeader });
  const outcome = await tools.following.until((now) => outcomeOf(now, id), takenDownMs);
  switch (outcome?.kind) {
    case 'accepted':
    case 'done':
      return sentence(200, 'reinitialize started');
    case 'refused':
    case 'failed':
      return sentence(503, outcome.why);
    case undefined:
      return sentence(503, 'the agent did not answer in time');
  }
}
