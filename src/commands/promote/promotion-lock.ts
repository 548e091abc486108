// Two standbys that are promoted at the same moment each find no primary. So `promote` holds a lock in Consul from before it asks
// the servers until every other `promote` would find the new primary. A second command waits for the lock: the first one may have
// died with its host, and a failover tool that is refused does not try again.

import type { AgentPorts, AgentSettings } from '../../agent/agent-ports.ts';
import { initialView } from '../../agent/view/fold.ts';
import { createSession } from '../../agent/watch/session-creation.ts';
import { sessionSpec } from '../../agent/watch/session-spec.ts';
import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { memberKey, promotionKey } from '../../consul/keys.ts';
import { pause } from '../../postgres/control/pause.ts';

type Ports = Pick<AgentPorts, 'consul' | 'clock'>;

export interface PromotionLock {
  /** Waits until this member's agent, if it runs, has reported the promotion. Never rejects. */
  readonly untilReported: () => Promise<void>;
  /** Never rejects. */
  readonly release: () => Promise<void>;
}

export const noLock: PromotionLock = { untilReported: () => Promise.resolve(), release: () => Promise.resolve() };

/** The promotion waits no longer for Consul. */
const limitMs = 2_000;
const reportMs = 5_000;
/** Consul ends the session of a killed command after twice this time. */
const ttlSeconds = 10;
const waitForHolderMs = (2 * ttlSeconds + 5) * 1_000;
const retryMs = 250;
const renewEveryMs = 3_000;
const never = new AbortController().signal;

class PromotionRunningError extends Error {
  override readonly name = 'PromotionRunningError';
}

/** Throws if another member keeps the lock. Any other failure is a warning, because the cluster needs a primary. */
export async function lockPromotion(
  settings: AgentSettings,
  ports: Ports,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<PromotionLock> {
  try {
    return await takeLock(settings, ports, warn, stop);
  } catch (error) {
    stop.throwIfAborted();
    if (error instanceof PromotionRunningError) throw error;
    warn(`could not check for another promotion in progress (${describeError(error)})`);
    return noLock;
  }
}

async function takeLock(
  settings: AgentSettings,
  ports: Ports,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<PromotionLock> {
  const { consul } = ports;
  const { self } = settings;
  const ofAgent = sessionSpec(settings, initialView(self, 0, 0));
  const spec = { ...ofAgent, name: `${ofAgent.name}-promote`, ttlSeconds };
  const { made } = await createSession(ports, spec, null, limitMs, stop);
  if (typeof made === 'string') throw new Error(made);
  const renew = (): void => void consul.renewSession(made.id, withTimeout(never, limitMs)).catch(() => undefined);
  const renewal = setInterval(renew, renewEveryMs).unref();
  const release = async (): Promise<void> => {
    clearInterval(renewal);
    await consul.destroySession(made.id, withTimeout(never, limitMs)).catch(() => undefined);
  };
  try {
    await untilLocked(settings, ports, made.id, warn, stop);
    return { untilReported: () => untilReported(settings, ports).catch(() => undefined), release };
  } catch (error) {
    await release();
    throw error;
  }
}

async function untilLocked(
  { self, keys }: AgentSettings,
  { consul, clock }: Ports,
  session: string,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<void> {
  const key = promotionKey(keys);
  const deadline = clock.monotonicMs() + waitForHolderMs;
  let announced: string | null = null;
  for (;;) {
    const signal = withTimeout(stop, limitMs);
    const result = await consul.transact([{ verb: 'lock', key, value: self.name, session }], signal);
    if (result.kind === 'done') return;
    if (result.dead) throw new Error(result.why);
    const { entries } = await consul.readPrefix(key, { index: 0, waitMs: 0, signal });
    const holder = entries.find((entry) => entry.key === key)?.value ?? null;
    // A second command on the same member is stopped by the first one's write barrier, and may complete a killed one.
    if (holder === self.name) return;
    if (clock.monotonicMs() >= deadline)
      throw new PromotionRunningError(
        `${self.name} was not promoted: ${holder ?? 'another standby'} is being promoted`,
      );
    if (holder !== null && holder !== announced) warn(`${holder} is being promoted; waiting for the result`);
    announced = holder;
    await pause(clock, retryMs, stop);
  }
}

/** A server that rejects the login of another host counts as a standby for as long as its agent reports one. */
async function untilReported({ self, keys, decodeConfig }: AgentSettings, { consul }: Ports): Promise<void> {
  const signal = withTimeout(never, reportMs);
  let index = 0;
  for (;;) {
    const read = await consul.readPrefix(memberKey(keys, self.name), { index, waitMs: reportMs, signal });
    const own = decodeKeys(keys, read, decodeConfig).keys.members.get(self.name);
    if (own?.session == null || own.value?.role !== 'replica') return;
    index = read.index;
  }
}
