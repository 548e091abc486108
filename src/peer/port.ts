import type { FailsafeAnswer, FailsafeCall } from '../domain/failsafe.ts';

/** The requests of one agent to another, over its REST interface. `client.ts` is the real one; the simulator has its own. */
export interface Peers {
  /**
   * `POST /failsafe` at the member whose key gives `apiUrl`; another member at that address refuses. Throws MemberError
   * when there is no answer in time.
   */
  askFailsafe(member: string, apiUrl: string, call: FailsafeCall, signal: AbortSignal): Promise<FailsafeAnswer>;
}
