import { distinctUntilChanged, exhaustMap, map, type Observable, of, skip, startWith, switchMap, timer } from 'rxjs';
import { type Clock, momentOf } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import { type Answers, withinCluster } from '../../domain/server-evidence.ts';
import { attempt } from '../../manage/watch/attempt.ts';
import type { EvidencePort } from '../../postgres/monitor-port.ts';
import type { Observation } from '../../turn/observation.ts';
import type { View } from '../../turn/view.ts';
import { type OtherServer, serversToAsk } from '../view/other-servers.ts';

const askEveryMs = 2_000;
const answerMs = 10_000;

/** The servers to ask, and the cluster's system identifier; null = unknown. */
interface Question {
  readonly servers: readonly OtherServer[];
  readonly systemIdentifier: string | null;
}

export function questionOf(view: View): Question {
  const servers = serversToAsk(view);
  const scope = view.consul.keys?.initialize?.value ?? '';
  const systemIdentifier = view.local.look?.systemIdentifier ?? (scope === '' ? null : scope);
  return { servers, systemIdentifier: servers.length === 0 ? null : systemIdentifier };
}

export async function askOthers(
  port: EvidencePort,
  { servers, systemIdentifier }: Question,
  signal: AbortSignal,
): Promise<Answers> {
  const answers = servers.map(async ({ name, address }) => {
    const answer = withinCluster(await port.askServer(address, signal), systemIdentifier);
    return [name, answer.kind] as const;
  });
  return new Map(await Promise.all(answers));
}

/** Emits the answers whenever they change, and an empty list once there is nobody to ask. */
export function watchOtherServers(views$: Observable<View>, port: EvidencePort, clock: Clock): Observable<Observation> {
  const none: Answers = new Map();
  const answers$ = (question: Question): Observable<Answers> =>
    timer(0, askEveryMs, clock.scheduler).pipe(
      exhaustMap(() => attempt(clock, answerMs, (signal) => askOthers(port, question, signal))),
    );
  return views$.pipe(
    map(questionOf),
    distinctUntilChanged<Question>(equal),
    switchMap((question) => (question.servers.length === 0 ? of(none) : answers$(question))),
    startWith(none),
    distinctUntilChanged<Answers>(equal),
    skip(1),
    map((answers): Observation => ({ kind: 'answers', answers, ...momentOf(clock) })),
  );
}
