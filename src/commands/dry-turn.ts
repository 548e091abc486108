import { serviceReporter } from '../agent/act/service.ts';
import type { AgentPorts, AgentSettings } from '../agent/agent-ports.ts';
import { plan, type Turn } from '../agent/plan/plan.ts';
import { agentSettings, openPorts, type RealPorts } from '../agent/ports.ts';
import { fold, initialView } from '../agent/view/fold.ts';
import { notesObservation } from '../agent/watch/local-look.ts';
import { newerFilesNews } from '../agent/watch/newer-files.ts';
import { askOthers, questionOf } from '../agent/watch/other-servers.ts';
import { clampProblem, createSession, nodeProblem } from '../agent/watch/session-creation.ts';
import { sessionSpec } from '../agent/watch/session-spec.ts';
import { describeError } from '../base/errors.ts';
import type { AgentConfig } from '../config/agent.ts';
import { decodeKeys } from '../consul/codec.ts';
import type { ServiceSpec } from '../consul/port.ts';
import { credentialProblems } from '../credentials/problems.ts';
import { agentCredentials } from '../daemon/credentials.ts';
import type { ClusterKeys, Member } from '../domain/cluster.ts';
import type { Problem } from '../domain/problem.ts';
import { codeOf } from '../domain/reason.ts';
import { hints } from '../domain/runbook/problems.ts';
import type { ServerTrouble } from '../domain/server.ts';
import type { SlotVerdict } from '../domain/slot.ts';
import { nullWhenNewer } from '../postgres/files/stored-file.ts';
import { ServerError } from '../postgres/port.ts';
import { publishedWithinMs } from '../slots/view/native.ts';
import { unknownSlot } from '../slots/view/slot-memory.ts';
import type { Observation } from '../turn/observation.ts';
import { loginsToCheck } from '../manage/plan/consumer-logins.ts';
import type { View } from '../turn/view.ts';

type Learnt = Observation extends infer O ? (O extends Observation ? Omit<O, 'atMs' | 'wallMs'> : never) : never;

/** The limit for a test session, because a person is waiting. */
const sessionLimitMs = 10_000;
const lookEveryMs = 200;

/**
 * One turn without actions: reads Consul, looks at the server, and plans. For actions that need a session, it assumes the
 * running agent's session from the member key, or an invented one. `session: 'tried'` creates a session in Consul and destroys it
 * at once, to check that Consul grants it and with which TTL. Throws ConsulError. A server that does not answer is part of the
 * result.
 */
export async function dryTurn(
  config: AgentConfig,
  agentVersion: string,
  session: 'assumed' | 'tried',
  signal: AbortSignal,
  ports: RealPorts = openPorts(config),
): Promise<Turn> {
  const { consul, server, managed, evidence, clock } = ports;
  const settings = agentSettings(config, agentVersion);
  const { self, keys: names, decodeConfig } = settings;
  const now = (): { atMs: number; wallMs: number } => ({ atMs: clock.monotonicMs(), wallMs: clock.wallMs() });
  let view = initialView(self, clock.monotonicMs(), clock.wallMs());
  const learn = (learnt: Learnt): void => {
    view = fold(withAgentsReads(view), { ...learnt, ...now() }, decodeConfig);
  };
  const readKeys = async (index: number, waitMs: number): Promise<ClusterKeys> => {
    const { keys } = decodeKeys(names, await consul.readPrefix(names.prefix, { index, waitMs, signal }), decodeConfig);
    learn({ kind: 'keys', keys });
    return keys;
  };
  const lookAtServer = async (): Promise<void> => {
    const startedAtMs = clock.monotonicMs();
    learn({ kind: 'look', startedAtMs, look: await server.look(signal, undefined, loginsToCheck(view)) });
  };
  const readLedger = async (): Promise<void> => {
    const ledger = await server.readLedger().catch(nullWhenNewer);
    if (ledger !== null) learn({ kind: 'ledger', ledger });
  };
  try {
    let keys = await readKeys(0, 0);
    // Where the notes cannot be read, a missing or invalid configuration stays unknown.
    const notes = await managed?.recall(signal).catch(() => null);
    if (notes != null) learn(notesObservation(notes, decodeConfig));
    const id = keys.members.get(self.name)?.session ?? 'assumed';
    const { ttlSeconds } = sessionSpec(settings, view);
    const held = { kind: 'held', id, ttlSeconds, clampedFrom: null, renewedAtMs: now().atMs } as const;
    learn({ kind: 'session', session: held });
    if (session === 'tried') for (const learnt of await trySession(settings, ports, view, id, signal)) learn(learnt);
    try {
      await lookAtServer();
      await readLedger();
      const obstacle = (await managed?.startObstacle(signal)) ?? null;
      if (obstacle !== null) learn({ kind: 'problem', problem: wouldNotStart(obstacle), present: true });
    } catch (error) {
      const trouble = await troubleOf(server, error);
      const copyInterrupted = await server.copyWasInterrupted().catch(() => false);
      const isLeftStopped = managed === null && trouble === 'not_running';
      const stoppedData = isLeftStopped ? await evidence.stoppedData().catch(() => null) : null;
      const read = stoppedData === null ? {} : { stoppedData };
      learn({ kind: 'server_trouble', trouble, why: describeError(error), copyInterrupted, ...read });
      // Whether this server may be started depends on the others.
      if (isLeftStopped) learn({ kind: 'answers', answers: await askOthers(evidence, questionOf(view), signal) });
      if (managed !== null && trouble === 'not_running') {
        learn({ kind: 'disk', startedAtMs: clock.monotonicMs(), disk: await managed.inspect(signal) });
      }
    }
    // Copies have advanced since the keys were read, and PostgreSQL synchronises positions before they are published. So a copy
    // is ahead only if the published position does not reach it. Some proofs of readiness take more than one look.
    const untilMs = view.nowMs + publishedWithinMs;
    while ((view.verdicts.some(isPastPublished) || lacksAgentsProof(view)) && view.nowMs < untilMs) {
      // The look comes last, because it adds proofs that the agent has not saved yet. If it fails, the first one stands.
      if (lacksAgentsProof(view))
        await readLedger()
          .then(lookAtServer)
          .catch(() => undefined);
      keys = await readKeys(keys.index, lookEveryMs);
    }
    for (const news of newerFilesNews([], (await server.newerFiles?.()) ?? [])) learn(news);
    const credentials = agentCredentials(() => config, { ports });
    await credentials.refresh();
    for (const problem of credentialProblems(credentials.state(), clock.wallMs()))
      learn({ kind: 'problem', problem, present: true, key: problem.what });
    view = { ...view, verdicts: view.verdicts.map((found) => asAgentHasRead(view, found)) };
    return { view, plan: plan(view) };
  } finally {
    await server.close();
  }
}

/** PostgreSQL refuses with the same code while it starts and while it shuts down. */
async function troubleOf({ monitor }: RealPorts['server'], error: unknown): Promise<ServerTrouble> {
  if (!(error instanceof ServerError)) return 'other';
  const probed = error.trouble === 'starting' ? await monitor?.probe(error).catch(() => null) : null;
  return probed?.trouble === 'stopping' ? 'stopping' : error.trouble;
}

function isPastPublished({ verdict }: SlotVerdict): boolean {
  return verdict.kind === 'ahead' || (verdict.kind === 'not_ready' && verdict.reason.code === 'published_behind');
}

/** This turn reads no copy. The running agent has read those that it reports, unless it says otherwise. */
function withAgentsReads(view: View): View {
  const lastAdvance = { endedAtMs: view.nowMs, tookMs: 0, target: 0n, reached: 0n };
  const slots = new Map(view.memory.slots);
  for (const { slot, type } of agentsVerdicts(view)?.values() ?? [])
    if (type === 'logical') slots.set(slot, { ...(slots.get(slot) ?? unknownSlot), lastAdvance });
  return { ...view, memory: { ...view.memory, slots } };
}

function asAgentHasRead(view: View, found: SlotVerdict): SlotVerdict {
  const verdict = agentsVerdicts(view)?.get(found.slot)?.verdict;
  if (found.verdict.kind !== 'ready' || verdict?.kind !== 'not_ready') return found;
  return ['not_read', 'decoding_fails'].includes(codeOf(verdict.reason) ?? '') ? { ...found, verdict } : found;
}

function agentsVerdicts({ consul, self }: View): Member['slots'] | undefined {
  return consul.keys?.members.get(self.name)?.value?.slots;
}

/** Whether a slot is not ready in this view, although the running agent reports that it is. */
function lacksAgentsProof(view: View): boolean {
  const reported = agentsVerdicts(view);
  return view.verdicts.some(
    ({ slot, verdict }) => verdict.kind === 'not_ready' && reported?.get(slot)?.verdict.kind === 'ready',
  );
}

/** The services that the agent would register in this turn. Nothing is sent to Consul. */
export async function dryServices(
  { plan: { actions } }: Turn,
  { service }: AgentSettings,
  signal: AbortSignal,
): Promise<readonly ServiceSpec[]> {
  const specs = new Map<string, ServiceSpec>();
  const reporter = serviceReporter(
    {
      registerService: (spec) => Promise.resolve(void specs.set(spec.id, spec)),
      updateTtlCheck: () => Promise.resolve('updated'),
      localCheckIds: () => Promise.resolve([]),
    },
    service,
  );
  for (const action of actions) if (action.kind === 'register_service') await reporter.register(action.service, signal);
  return [...specs.values()];
}

/** The server runs now, but slotkeeper will have to restart it some day. */
function wouldNotStart(obstacle: string): Problem {
  return {
    code: 'server_start',
    severity: 'error',
    what: `the server is running, but would fail to restart with its configuration: ${obstacle}`,
    fix: hints.server_start,
  };
}

/** The observations from creating a session; `id` is the one that the turn continues with. */
async function trySession(
  settings: AgentSettings,
  { consul, clock }: AgentPorts,
  view: View,
  id: string,
  signal: AbortSignal,
): Promise<readonly Learnt[]> {
  const { made } = await createSession({ consul, clock }, sessionSpec(settings, view), null, sessionLimitMs, signal);
  if (typeof made === 'string') return [{ kind: 'session', session: { kind: 'none', why: made } }];
  await consul.destroySession(made.id, signal);
  const { ttlSeconds, clampedFrom, deniedNode, renewedAtMs } = made;
  return [
    { kind: 'session', session: { kind: 'held', id, ttlSeconds, clampedFrom, renewedAtMs } },
    ...(clampedFrom === null ? [] : [{ kind: 'problem', problem: clampProblem(made), present: true } as const]),
    ...(deniedNode === null ? [] : [{ kind: 'problem', problem: nodeProblem(made), present: true } as const]),
  ];
}
