import { agentSettings } from '../../agent/ports.ts';
import { describeError } from '../../base/errors.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { encodeStatus } from '../../consul/codec/status.ts';
import type { ConsulPort } from '../../consul/port.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { programVersion } from '../version.ts';

/** The promotion waits no longer for Consul. */
const limitMs = 2_000;
const mostAttempts = 3;
const mostSuccessors = 16;

/**
 * Adds this member to the successors in `status`, so that the next promotion also skips what this one may write before its agent
 * has published a ceiling (S9.16). A failure is a warning, because the cluster needs a primary.
 */
export async function announcePromotion(
  consul: Pick<ConsulPort, 'readPrefix' | 'transact'>,
  config: AgentConfig,
  beyond: Lsn,
  warn: (text: string) => void,
  stop: AbortSignal,
): Promise<void> {
  const { self, keys: names, decodeConfig } = agentSettings(config, programVersion());
  const signal = withTimeout(stop, limitMs);
  try {
    // The former leader's last write can come between the read and this one.
    for (let attempt = 1; ; attempt += 1) {
      const read = await consul.readPrefix(names.status, { index: 0, waitMs: 0, signal });
      const key = decodeKeys(names, read, decodeConfig).keys.status;
      if (key?.problem != null) throw new Error('the key status is not readable');
      // Without a status of slotkeeper's there is no ceiling to extend.
      if (key?.value?.extras == null) return;
      const { value: status, modifyIndex: index } = key;
      const before = key.value.extras.successors ?? [];
      // An earlier attempt of this member has left it a standby.
      const others = before.at(-1)?.member === self.name ? before.slice(0, -1) : before;
      const successors = [...others, { member: self.name, beyond }].slice(-mostSuccessors);
      const value = encodeStatus({ ...status, extras: { ...key.value.extras, successors } });
      const result = await consul.transact([{ verb: 'cas', key: names.status, value, index }], signal);
      if (result.kind === 'done') return;
      if (attempt === mostAttempts) throw new Error(result.why);
    }
  } catch (error) {
    stop.throwIfAborted();
    warn(
      `could not record the promotion in Consul (${describeError(error)}); ` +
        `if ${self.name} fails before its agent has published a status, promote the next standby with --beyond`,
    );
  }
}
