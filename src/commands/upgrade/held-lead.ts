import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../base/errors.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { type CatalogNode, ConsulError } from '../../consul/port.ts';
import { createOnAllowedNode } from '../../consul/session-node.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { ClusterReading } from '../cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * The leader key, held by a command that works on the leader's server while the agent is stopped. So no member is
 * elected or promoted, even if somebody ends the pause or requests a failover.
 */
export interface HeldLead {
  /** The present session. It is a new one after Consul was unreachable for a long time. */
  readonly session: () => string;
  /**
   * Whether this member led last, and no other member has led since the key was taken. Only then may its server accept
   * writes. Asks until Consul answers, unless the lock cannot have ended yet.
   */
  readonly isUnbroken: () => Promise<boolean>;
  readonly release: () => Promise<void>;
}

type Place = Pick<ClusterReading, 'consul' | 'names'>;

/**
 * Consul keeps the session for at least this time after the last renewal, and at most twice as long. So if Consul is
 * unreachable, the old server may be started again within this time, because no other member can lead yet. The price:
 * if this host is lost, an operator has to free the key.
 */
const ttlSeconds = 3_600;
const renewEveryMs = 10_000;
const never = new AbortController().signal;

/**
 * `member`: the member whose agent is known to be stopped. `node`: the node of its sessions; null = the Consul agent's.
 * Throws when another member leads.
 */
export async function holdLead(
  place: Place,
  { member, node }: { readonly member: string; readonly node: CatalogNode | null },
  terminal: Pick<Terminal, 'err'>,
): Promise<HeldLead> {
  const { consul, names } = place;
  const read = async (): Promise<ClusterKeys> =>
    decodeKeys(
      names,
      await consul.readPrefix(names.prefix, { index: 0, waitMs: 0, signal: never }),
      decodeDynamicConfig,
    ).keys;
  const spec = { name: `upgrade of ${member}`, ttlSeconds, lockDelaySeconds: 0, behavior: 'delete' } as const;

  let session = '';
  /** Taken before the last successful renewal was sent. */
  let renewedAtMs = -Infinity;
  /** False = another member leads. */
  const take = async (): Promise<boolean> => {
    const { leader } = await read();
    if (leader?.session != null && leader.session !== session) {
      if (leader.value !== member) return false;
      // The key was left by the member's agent, or by an earlier command.
      const left = { key: names.leader, session: leader.session } as const;
      await consul.transact(
        [
          { verb: 'check-session', ...left },
          { verb: 'delete', key: names.leader },
        ],
        never,
      );
    }
    const atMs = performance.now();
    const created = await createOnAllowedNode(
      {
        registerNode: (candidate) => consul.registerNode(candidate, never),
        createSession: (asked) => consul.createSession(asked, never),
      },
      { ...spec, ...(node === null ? {} : { node }), nodeChecks: [], serviceChecks: [] },
    );
    session = created.id;
    const locked = await consul.transact([{ verb: 'lock', key: names.leader, value: member, session }], never);
    if (locked.kind === 'done') renewedAtMs = atMs;
    return locked.kind === 'done';
  };

  if (!(await take())) throw new Error(`${(await read()).leader?.value ?? 'another member'} is the leader`);
  const { terms } = await read();
  const ledLast = terms?.value?.at(-1)?.leader ?? member;
  const ended = new AbortController();
  const renewing = (async () => {
    for (;;) {
      await delay(renewEveryMs, undefined, { signal: ended.signal, ref: false }).catch(() => undefined);
      if (ended.signal.aborted) return;
      const atMs = performance.now();
      const renewed = session;
      const answer = await consul.renewSession(renewed, never).catch(() => 'silent');
      // A failed renewal matters only in `isUnbroken`, which checks again.
      if (answer === 'renewed' && renewed === session) renewedAtMs = atMs;
    }
  })();

  const ask = async (): Promise<boolean> => {
    const check = await consul.transact([{ verb: 'check-session', key: names.leader, session }], never);
    // The lock is gone, so another member may have it before the next answer.
    if (check.kind !== 'done') renewedAtMs = -Infinity;
    const isHeld = check.kind === 'done' || (await take());
    return isHeld && ledLast === member && (await read()).terms?.modifyIndex === terms?.modifyIndex;
  };
  return {
    session: () => session,
    isUnbroken: async () => {
      for (let isTold = false; ; isTold = true) {
        try {
          return await ask();
        } catch (error) {
          if (!(error instanceof ConsulError)) throw error;
          if (performance.now() - renewedAtMs < ttlSeconds * 1_000) return ledLast === member;
          if (!isTold)
            terminal.err(`Could not check in Consul whether another member is the leader now: ${describeError(error)}`);
          await delay(500);
        }
      }
    },
    release: async () => {
      ended.abort();
      await renewing;
      const own = { verb: 'check-session', key: names.leader, session } as const;
      await consul.transact([own, { verb: 'delete', key: names.leader }], never).catch(() => undefined);
      await consul.destroySession(session, never).catch(() => undefined);
    },
  };
}
