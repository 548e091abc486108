import type { FailsafeCall } from './failsafe.ts';
import type { RestartRequest } from './lead.ts';

/**
 * A request to this one member by its REST interface. Requests that concern the whole cluster, such as a switchover or a pause,
 * are keys in Consul instead. `id` is unique within this run of the agent.
 */
export type AgentRequest = { readonly id: number } & (
  | { readonly kind: 'restart'; readonly restart: RestartRequest }
  /** Cancels a scheduled restart. */
  | { readonly kind: 'cancel_restart' }
  /** The data is replaced by a fresh copy. */
  | {
      readonly kind: 'reinitialize';
      /** Even while another action on the server runs: a running copy is aborted, and anything else is finished first. */
      readonly force: boolean;
      /** Copies from the leader even if a replica could be copied. */
      readonly fromLeader: boolean;
    }
  /** A leader that can't reach Consul asks whether it may go on. */
  | { readonly kind: 'failsafe'; readonly call: FailsafeCall }
);

/** The state or result of a request. */
export type RequestOutcome =
  /** It is running, or waits for its time. */
  | { readonly kind: 'accepted' }
  | { readonly kind: 'done' }
  /** Nothing was or will be done. `why` is Patroni's own text, because its tools check for it. */
  | { readonly kind: 'refused'; readonly why: string }
  /** `isStarting`: the request timed out, but the server may still come up. */
  | { readonly kind: 'failed'; readonly why: string; readonly isStarting?: true };
