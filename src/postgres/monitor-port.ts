import type { Probe, Vitals } from '../domain/health.ts';
import type { ServerAnswer, StoppedData } from '../domain/server-evidence.ts';
import type { ServerTrouble } from '../domain/server.ts';
import type { UrlAddress } from '../domain/url.ts';

/** Why a look failed. */
export interface LookFailure {
  readonly trouble: ServerTrouble;
  readonly sqlstate: string | null;
}

export interface VitalsQuestion {
  /** Whether to test the storage with a write. */
  readonly testsStorage: boolean;
  /** Whether the last look failed. Activity is measured only then, because that reads every process. */
  readonly isSilent: boolean;
}

export interface VitalsAnswer extends Vitals {
  /** Present while a server runs whose processes are not visible. */
  readonly hidden?: { readonly what: string; readonly fix: string };
}

/** Observes the server from outside. Both calls return within seconds, also when the disk or the server hangs. */
export interface ServerMonitor {
  /** `trouble`: that of the failure, corrected by what the probe found. */
  probe(failure: LookFailure): Promise<{ readonly trouble: ServerTrouble; readonly probe: Probe }>;
  /** Each call is compared with the previous one. */
  vitals(question: VitalsQuestion): Promise<VitalsAnswer>;
}

/** What the ranking of the servers needs besides the polls of running agents. */
export interface EvidencePort {
  /** Asks the server on another host for its role. It returns within seconds, and rejects only if the signal is aborted. */
  askServer(address: UrlAddress, signal: AbortSignal): Promise<ServerAnswer>;
  /** Reads the data of the local server, which must be stopped. Throws on I/O errors. */
  stoppedData(): Promise<StoppedData>;
}
