import type { Clock } from '../../base/clock.ts';
import { within } from '../../base/waiting.ts';
import { mostInFirstFormat } from '../../cluster/status-format.ts';
import { memberKey, type ScopeKeys } from '../../consul/keys.ts';
import { leaseReleased } from '../../consul/lease-writes.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { leaveStatusInFirstFormat } from '../../consul/status-fallback.ts';
import { answerWithin } from '../../consul/waiting.ts';
import { type Leaving, lifelineGraceMs, type ServerLeft } from '../../domain/lead.ts';
import { isLeftUnfenced } from '../../manage/view/unfenced.ts';
import { leaseToRelease, mayWrite } from '../../manage/view/write-guard.ts';
import type { Lifeline, ManagedServer } from '../../postgres/managed-port.ts';
import type { LocalServer } from '../../postgres/port.ts';
import { holdsLeader, sessionId } from '../../turn/select.ts';
import { leaseDeadlineMs } from '../../turn/tenure.ts';
import type { Self, View } from '../../turn/view.ts';
import { handBack } from './executors.ts';
import { type ServiceConfig, withdrawMonitoring, withdrawRouting } from './service.ts';

interface ShutdownPorts {
  readonly consul: ConsulPort;
  readonly server: LocalServer;
  readonly managed: ManagedServer | null;
  readonly lifeline: Lifeline | null;
  readonly clock: Clock;
}

/** How long each step may take: the agent must also stop while Consul does not answer. */
const stepMs = 3_000;

/** The same for the rewrite of `status`, during which the lease is not renewed. */
const rewriteMs = 1_000;

/** How long a standby may take to stop. */
const standbyStopMs = 60_000;

/**
 * Shuts the agent down in order. It releases the leader key, so that no lock delay follows, and ends the session, which removes
 * the member key. Then it deregisters the service and closes the connections. A managed PostgreSQL is stopped first, so that it
 * accepts no writes without a lease. Without management, or during a pause, it runs on. A failed step does not prevent the next
 * ones, since everything expires with the session. The result is PostgreSQL's state.
 */
export async function shutDown(
  view: View,
  {
    keys,
    service,
    self,
    leaving,
    successors = [],
  }: {
    readonly keys: ScopeKeys;
    readonly service: Pick<ServiceConfig, 'id' | 'monitoring' | 'checksOwnSlots'>;
    readonly self: Pick<Self, 'registerService'>;
    readonly leaving: Leaving;
    /** The members of which one must receive the shutdown checkpoint. */
    readonly successors?: readonly string[];
  },
  { consul, server, managed, lifeline, clock }: ShutdownPorts,
): Promise<ServerLeft> {
  const session = sessionId(view.session);
  const never = new AbortController().signal;
  // The View may not show this agent's last write yet.
  const mayBeCompact =
    view.consul.keys?.status?.value?.extras?.isCompact === true || view.verdicts.length > mostInFirstFormat;
  if (session !== null && holdsLeader(view) && view.consul.contact.kind === 'good' && mayBeCompact) {
    const rewrite = (signal: AbortSignal): Promise<void> => leaveStatusInFirstFormat(consul, keys, session, signal);
    await answerWithin(clock, rewriteMs, never, rewrite).catch(() => undefined);
  }
  if (leaving === 'for_successor') {
    // As after a crash, but without unfinished actions: the next run takes over the session's keys and the guard.
    await server.close();
    await lifeline?.close('for_successor').catch(() => undefined);
    return 'running';
  }
  // During a pause the server runs on without a lease, as operators expect.
  const left =
    managed === null || isLeftUnfenced(view)
      ? 'running'
      : (await isStopped(view, successors, managed, clock))
        ? 'stopped'
        : 'guarded';
  const isGuarded = left === 'guarded';
  const steps: ((signal: AbortSignal) => Promise<unknown>)[] = [];
  // A server that could not be stopped may still accept writes, so the key stays locked until its lease is over.
  if (session !== null && holdsLeader(view) && !isGuarded) {
    // The lease key keeps saying that a server which runs on is not fenced.
    const isUnfenced = managed !== null && left === 'running' && mayWrite(view);
    const released = isUnfenced ? [] : leaseReleased(keys, leaseToRelease(view).term);
    steps.push((signal) => consul.transact([...released, ...handBack(keys.leader, session)], signal));
  }
  if (session !== null) {
    // Released before the session ends. Otherwise the lock delay would keep the next run from this key.
    const own = memberKey(keys, view.self.name);
    steps.push((signal) => consul.transact(handBack(own, session), signal));
    steps.push((signal) => consul.destroySession(session, signal));
  }
  // The server is stopped or left alone, so the lifeline has nothing to guard.
  if (lifeline !== null && !isGuarded) steps.push(() => lifeline.guard({ kind: 'none' }));
  if (self.registerService) {
    steps.push((signal) => withdrawRouting(consul, service, signal));
    // If Consul cannot tell who else runs, the check stays, and turns critical when its TTL ends.
    steps.push(async (signal) => {
      const who =
        service.checksOwnSlots !== true && (await isLastAgent(view, keys, consul, signal)) ? 'last' : 'not_last';
      await withdrawMonitoring(consul, service, who, signal);
    });
  }
  for (const step of steps) await answerWithin(clock, stepMs, never, step).catch(() => undefined);
  await server.close();
  await lifeline?.close('in_order').catch(() => undefined);
  return left;
}

/**
 * Whether the cluster has other members, and none of them is left to report that this one is missing. The keys are read after this
 * agent has released its own, so of several agents that stop together at least one finds that it is the last.
 */
async function isLastAgent(view: View, keys: ScopeKeys, consul: ConsulPort, signal: AbortSignal): Promise<boolean> {
  const known = view.consul.keys;
  const names = [...(known?.members.keys() ?? []), ...(known?.roster?.value?.keys() ?? [])];
  // Keys that were never read do not show that this member is alone.
  if (known !== null && names.every((name) => name === view.self.name)) return false;
  const { entries } = await consul.readPrefix(keys.membersPrefix, { index: 0, waitMs: 0, signal });
  return entries.every(({ key, session }) => session === null || key === memberKey(keys, view.self.name));
}

/**
 * Stops the server: by a fast shutdown while there is time, then by an immediate one. The result says whether it has stopped. If
 * not, the lifeline guards it until the lease ends, and then stops it.
 */
async function isStopped(
  view: View,
  successors: readonly string[],
  managed: ManagedServer,
  clock: Clock,
): Promise<boolean> {
  const never = new AbortController().signal;
  const givenUp = (): Error => new Error('timed out waiting for the server to stop');
  const stop = (signal: AbortSignal): Promise<void> => managed.stop('fast', signal, successors);
  return within(clock, stopMs(view, clock), never, stop, givenUp)
    .catch(() => managed.stop('immediate', never))
    .then(
      () => true,
      () => false,
    );
}

/** A primary may take as long as its lease lasts, which is no longer renewed. */
function stopMs(view: View, clock: Clock): number {
  const { guard } = view.memory.lead;
  const deadlineMs = guard === null ? leaseDeadlineMs(view) : guard.deadlineMs - lifelineGraceMs;
  return mayWrite(view) && deadlineMs !== null ? deadlineMs - clock.monotonicMs() : standbyStopMs;
}
