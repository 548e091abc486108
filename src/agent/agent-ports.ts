import type { Observable } from 'rxjs';
import type { Clock } from '../base/clock.ts';
import type { ScopeKeys } from '../consul/keys.ts';
import type { ConsulPort } from '../consul/port.ts';
import type { ConfigDecoder } from '../domain/config.ts';
import type { AgentRequest } from '../domain/request.ts';
import type { Peers } from '../peer/port.ts';
import type { Lifeline, ManagedServer } from '../postgres/managed-port.ts';
import type { EvidencePort } from '../postgres/monitor-port.ts';
import type { LocalServer } from '../postgres/port.ts';
import type { Observation } from '../turn/observation.ts';
import type { Self } from '../turn/view.ts';
import type { ServiceConfig } from './act/service.ts';
import type { ClockWatcher } from './watch/clock-jumps.ts';
import type { SessionTies } from './watch/session-spec.ts';

/** Everything outside the agent. The simulator passes its own implementations. */
export interface AgentPorts {
  readonly consul: ConsulPort;
  readonly server: LocalServer;
  /** Absent = no other server is asked, and no stopped data is read. */
  readonly evidence?: EvidencePort;
  /** These three are null if slotkeeper does not manage the server (`ha: observe`). */
  readonly managed: ManagedServer | null;
  readonly lifeline: (Lifeline & Partial<ClockWatcher>) | null;
  readonly peers: Peers | null;
  /** Requests of operators to this member. */
  readonly requests$: Observable<AgentRequest>;
  /** The results of reloading the agent's file. */
  readonly reloads$: Observable<Reloaded>;
  /** Problems that are found outside the loop, such as a certificate that expires. */
  readonly problems$?: Observable<Pick<Extract<Observation, { kind: 'problem' }>, 'problem' | 'present' | 'key'>>;
  readonly clock: Clock;
  /** A number in [0, 1). */
  readonly random: () => number;
}

/** `self` null = the file is invalid, and nothing changes. */
export type Reloaded = Pick<Extract<Observation, { kind: 'reloaded' }>, 'self' | 'problems'>;

export interface AgentSettings {
  readonly self: Self;
  readonly keys: ScopeKeys;
  readonly service: ServiceConfig;
  readonly decodeConfig: ConfigDecoder;
  readonly sessionChecks: SessionTies['sessionChecks'];
  readonly sessionNode: SessionTies['sessionNode'];
}
