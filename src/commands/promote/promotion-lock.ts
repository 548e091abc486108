// Two standbys that are promoted at the same moment each find no primary. So `promote` holds a lock in Consul from before it asks
// the servers until every other `promote` would find the new primary.

import type { AgentPorts, AgentSettings } from '../../agent/agent-ports.ts';
import { initialView } from '../../agent/view/fold.ts';
import { createSession } from '../../agent/watch/session-creation.ts';
import { sessionSpec } from '../../agent/watch/session-spec.ts';
import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { memberKey, promotionKey } from '../../consul/keys.ts';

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
const renewEveryMs = 3_000;
const never = new AbortController().signal;

class PromotionRunningError extends Error {
  override readonly name = 'PromotionRunningError';
}

/** Throws if another member holds the lock. Any other failure is a warning, because the cluster needs a primary. */
export async function lockPromotion(
  settings: AgentSettings,
  ports: Ports,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<PromotionLock> {
  try {
    return await takeLock(settings, ports, stop);
  } catch (error) {
    stop.throwIfAborted();
    if (error instanceof PromotionRunningError) throw error;
    warn(`could not check for another promotion in progress (${describeError(error)})`);
    return noLock;
  }
}

async function takeLock(settings: AgentSettings, ports: Ports, stop: AbortSignal): Promise<PromotionLock> {
  const { consul } = ports;
  const { self, keys } = settings;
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
    const signal = withTimeout(stop, limitMs);
    const lock = { verb: 'lock', key: promotionKey(keys), value: self.name, session: made.id } as const;
    if ((await consul.transact([lock], signal)).kind === 'refused') await refuseOtherHolder(settings, ports, signal);
    return { untilReported: () => untilReported(settings, ports).catch(() => undefined), release };
  } catch (error) {
    await release();
    throw error;
  }
}

/** A second command on the same member is stopped by the first one's write barrier, and may complete a killed one. */
async function refuseOtherHolder({ self, keys }: AgentSettings, { consul }: Ports, signal: AbortSignal): Promise<void> {
  const { entries } = await consul.readPrefix(promotionKey(keys), { index: 0, waitMs: 0, signal });
  const holder = entries.find(({ key }) => key === promotionKey(keys))?.value ?? 'another standby';
  if (holder === self.name) return;
  throw new PromotionRunningError(
    `${self.name} was not promoted: ${holder} is being promoted. If that command was killed, try again in ${2 * ttlSeconds} s`,
  );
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
