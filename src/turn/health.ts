import type { Fault, Health, Probe, ServerIdentity, Vitals } from '../domain/health.ts';
import type { ServerLook } from '../domain/server.ts';
import { freshLook } from './select.ts';
import type { LocalView, View } from './view.ts';

export const noHealth: Health = { probe: null, lockedOutSinceMs: null, fault: null, idleSinceMs: null, checkedAtMs: 0 };

/** How long a fault must last to be believed. One slow write is common under load, and during a snapshot. */
const confirmedAfterMs: Readonly<Record<Fault['kind'], number>> = {
  storage_failed: 1_000,
  storage_stalled: 5_000,
  hung: 1_000,
  closed: 1_000,
};

/** The server's fault, once several checks in a row have found it; null = none. */
export function confirmedFault({ health: { fault, checkedAtMs } }: LocalView): Health['fault'] {
  return fault !== null && checkedAtMs - fault.sinceMs >= confirmedAfterMs[fault.kind] ? fault : null;
}

/** The server, if it answers: by the newest look or, while it refuses the agent, by its control file. */
export function answeringServer(local: LocalView): ServerIdentity | null {
  const { probe } = local.health;
  return freshLook(local) ?? (probe?.accepts === true ? probe.identity : null);
}

/**
 * The timeline of a primary that answers; null = unknown, or there is none. Without a login only its WAL is evidence, because the
 * control file is behind for minutes after a promotion.
 */
export function primaryTimeline(local: LocalView): number | null {
  const server = answeringServer(local);
  const isKnown = freshLook(local) !== null || local.health.probe?.walSegment !== undefined;
  return server?.role === 'primary' && isKnown ? server.timeline : null;
}

/** The server, if clients can use it. */
export function servingServer(local: LocalView): ServerIdentity | null {
  return confirmedFault(local) === null ? answeringServer(local) : null;
}

/** Whether the server accepts connections, but the agent cannot query it. */
export function isLockedOut(local: LocalView): boolean {
  return freshLook(local) === null && answeringServer(local) !== null;
}

/** A terminated session, or a server that has just come up, fails a single look. After this time it is more than that. */
export const lockedOutAfterMs = 1_500;

export function lockedOutMs({ nowMs, local }: View): number {
  return isLockedOut(local) ? nowMs - (local.health.lockedOutSinceMs ?? nowMs) : 0;
}

export function healthAfterVitals({ local, nowMs }: View, { fault, isIdle }: Vitals): Health {
  const { health } = local;
  const sinceMs = health.fault !== null && health.fault.kind === fault?.kind ? health.fault.sinceMs : nowMs;
  const accepts = fault?.kind !== 'closed' && (freshLook(local) !== null || health.probe?.accepts === true);
  return {
    ...health,
    fault: fault === null ? null : { ...fault, sinceMs },
    idleSinceMs: isIdle && !accepts ? (health.idleSinceMs ?? nowMs) : null,
    checkedAtMs: nowMs,
  };
}

export function healthAfterProbe({ local: { health }, nowMs }: View, probe: Probe | null): Health {
  const isGone = probe?.processes === 'none';
  const isOfProcess = health.fault?.kind === 'hung' || health.fault?.kind === 'closed';
  return {
    ...health,
    probe,
    lockedOutSinceMs: probe?.accepts === true ? (health.lockedOutSinceMs ?? nowMs) : null,
    fault: isGone && isOfProcess ? null : health.fault,
    idleSinceMs: isGone || probe?.accepts === true ? null : health.idleSinceMs,
  };
}

/** A fault ends with the run of the server that had it. Storage on which the WAL grows is slow, not stalled. */
export function healthAfterLook({ health, look: before }: LocalView, look: ServerLook): Health {
  const { fault } = health;
  if (fault === null || before?.startedAtWallMs !== look.startedAtWallMs) return noHealth;
  const hasWritten = look.currentLsn !== before.currentLsn || look.receivedLsn !== before.receivedLsn;
  if (fault.kind === 'storage_stalled' && hasWritten) return noHealth;
  return {
    ...health,
    probe: null,
    lockedOutSinceMs: null,
    idleSinceMs: fault.kind === 'closed' ? health.idleSinceMs : null,
  };
}
