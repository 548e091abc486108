import type { Action, Outcome } from '../domain/action.ts';
import type { ClusterKeys } from '../domain/cluster.ts';
import type { DynamicConfig } from '../domain/config.ts';
import type { DiskState, NotesOnDisk } from '../domain/disk.ts';
import type { Probe, Vitals } from '../domain/health.ts';
import type { LeaseEvent } from '../domain/lease.ts';
import type { Ledger, TimelineSwitch } from '../domain/local.ts';
import type { Lsn } from '../domain/lsn.ts';
import type { Problem } from '../domain/problem.ts';
import type { Measured } from '../domain/progress.ts';
import type { AgentRequest } from '../domain/request.ts';
import type { Answers, StoppedData } from '../domain/server-evidence.ts';
import type { ServerLook, ServerTrouble } from '../domain/server.ts';
import type { Self, SessionState } from './view.ts';

/** One thing learnt from outside. `atMs` monotonic, `wallMs` since 1970, both when it was learnt. */
export type Observation = { readonly atMs: number; readonly wallMs: number } & (
  | { readonly kind: 'keys'; readonly keys: ClusterKeys }
  /** Consul answered, and nothing is new. */
  | { readonly kind: 'consul_contact' }
  | { readonly kind: 'consul_trouble'; readonly why: string }
  | { readonly kind: 'session'; readonly session: SessionState }
  /** `startedAtMs`: when the look began; what changed after that may be missing from it. */
  | { readonly kind: 'look'; readonly startedAtMs: number; readonly look: ServerLook }
  | {
      readonly kind: 'server_trouble';
      readonly trouble: ServerTrouble;
      readonly why: string;
      readonly copyInterrupted: boolean;
      /** Once after a primary's clean shutdown: the saved positions of its logical slots. */
      readonly atShutdown?: ReadonlyMap<string, Lsn>;
      /** The data of a stopped server that slotkeeper does not manage; absent = it was not read. */
      readonly stoppedData?: StoppedData;
      /** Absent = the server could not be probed. */
      readonly probed?: { readonly probe: Probe; readonly startedAtMs: number };
    }
  /** What the servers without an agent have answered, by name. */
  | { readonly kind: 'answers'; readonly answers: Answers }
  | { readonly kind: 'lease'; readonly event: LeaseEvent }
  | { readonly kind: 'vitals'; readonly vitals: Vitals }
  | { readonly kind: 'timeline_history'; readonly timeline: number; readonly switches: readonly TimelineSwitch[] }
  | { readonly kind: 'ledger'; readonly ledger: Ledger }
  /** The ledger's file after a start of a standby, in which `slotkeeper rejoin` may have entered slots. */
  | { readonly kind: 'ledger_file'; readonly ledger: Ledger }
  /** What is on disk while no server runs there (`ha: manage`). */
  | { readonly kind: 'disk'; readonly startedAtMs: number; readonly disk: DiskState }
  /**
   * The notes of earlier runs next to the data directory (`ha: manage`). `config`: the configuration in them; null = none, or
   * invalid.
   */
  | { readonly kind: 'notes'; readonly notes: NotesOnDisk; readonly config: DynamicConfig | null }
  | { readonly kind: 'started'; readonly action: Action }
  /** How far the running clone, restore or rewind is. */
  | { readonly kind: 'progress'; readonly measured: Measured }
  | { readonly kind: 'outcome'; readonly outcome: Outcome }
  /** The starts, or the outcomes, of many actions on different slots. They take one turn together. */
  | { readonly kind: 'batch'; readonly parts: readonly Observation[] }
  /** `key` distinguishes several problems with one code; absent = the code. */
  | { readonly kind: 'problem'; readonly problem: Problem; readonly present: boolean; readonly key?: string }
  /** An operator asked something of this member, by REST (`ha: manage`). */
  | { readonly kind: 'request'; readonly request: AgentRequest }
  /**
   * The agent's file was read again. `self` null = the file is invalid and nothing changes. `problems`: everything that is wrong
   * with it.
   */
  | { readonly kind: 'reloaded'; readonly self: Self | null; readonly problems: readonly Problem[] }
  /** Only time has passed. */
  | { readonly kind: 'tick' }
);

/** The observations in a batch, or the observation itself. */
export function partsOf(observation: Observation): readonly Observation[] {
  return observation.kind === 'batch' ? observation.parts : [observation];
}
