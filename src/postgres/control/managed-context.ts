import type { InTurn } from '../../base/one-at-a-time.ts';
import type { Measured } from '../../domain/progress.ts';
import type { SharedSession } from '../connection/shared-session.ts';
import type { Place } from '../files/place.ts';
import type { ServerUser } from '../files/server-user.ts';
import type { ManagedServerSettings } from '../managed-settings.ts';

/** Finds out how far a copy is; null = it cannot tell now. */
export type Measure = () => Promise<Measured | null>;

/** What every task on a managed server needs to know. `user` is determined anew for each task. */
export interface ManagedContext {
  readonly settings: ManagedServerSettings;
  readonly place: Place;
  readonly user: ServerUser;
  /** Configuration files are written by one work at a time. */
  readonly alone: InTurn;
  /** An operator's command in the default mode. The whole configuration is the host's own, and no data that was moved aside is deleted. */
  readonly isUnmanaged?: true;
  /** Absent = nothing polls the server. */
  readonly session?: SharedSession;
  /** Sets how the running copy is measured from now on. Absent = nobody asks. */
  readonly measureBy?: (measure: Measure) => void;
}
