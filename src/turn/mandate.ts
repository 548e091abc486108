import type { Self } from './view.ts';

/** What an agent is in charge of besides the slots. `slots/` asks for these, and never for the mode. */
export interface Mandate {
  /** It starts, stops and configures the server. Otherwise somebody else does, and a restart is an intrusion. */
  readonly runsServer: boolean;
  /** It chooses the server's upstream, so it also keeps the members' physical slots and runs a standby cluster. */
  readonly choosesUpstream: boolean;
  /** It promotes the server, behind the write barrier. Otherwise an operator or another program chooses the standby. */
  readonly promotes: boolean;
  /** A lease excludes a second primary. Otherwise only the members' reports can show one. */
  readonly holdsLease: boolean;
  /** It writes the cluster configuration back if Consul loses it. Otherwise the defaults may stand for a lost one. */
  readonly restoresConfig: boolean;
}

const mandates: Readonly<Record<Self['ha'], Mandate>> = {
  observe: { runsServer: false, choosesUpstream: false, promotes: false, holdsLease: false, restoresConfig: false },
  manage: { runsServer: true, choosesUpstream: true, promotes: true, holdsLease: true, restoresConfig: true },
};

export function mandateOf({ ha }: Self): Mandate {
  return mandates[ha];
}
