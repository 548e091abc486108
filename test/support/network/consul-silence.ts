// How long a fault silences Consul is a matter of chance: an election can need further rounds, and a connection that has
// lost several retransmissions in a row stays silent after the loss has ended. So the lab measures the silence, and the moment
// at which the primary stops, without asking slotkeeper.

import { eventually } from '../eventually.ts';
import { withClient } from './sql.ts';
import type { Trial } from './trial.ts';

/** From docs/lease.md: how long a primary runs while Consul is unavailable, and while only the leader cannot reach it. */
export const toleratedSeconds = { unavailable: 23, cutOff: 18 } as const;
/** From the same page: no primary runs longer without Consul, except in failsafe mode. */
export const longLeaseSeconds = 27;
export const silenceFigure = "s of Consul's silence";
export const stopFigure = 's of it before the primary stopped';

const probeEveryMs = 500;

/** Runs `work`, and resolves to the time at which the leader's server closed an idle session meanwhile; null = it did not. */
export function stopDuring({ lab, leader }: Trial, work: () => Promise<void>): Promise<number | null> {
  return withClient({ host: lab.network.path(leader) }, async (client) => {
    let stoppedAtMs: number | null = null;
    client.once('error', () => (stoppedAtMs = performance.now()));
    await work();
    return stoppedAtMs;
  });
}

/**
 * Plays the fault, and waits until Consul answers on the leader's host. The primary may stop only after one silence there has
 * lasted for `tolerated` seconds.
 */
export async function measuringSilence(trial: Trial, tolerated: number, fault: () => Promise<void>): Promise<void> {
  const { lab, leader } = trial;
  // Patroni asks Consul so rarely that the probe could change when its Consul agent gives up a dead server.
  if (lab.options.agent === 'patroni') return fault();
  /** Each begins when the last answered probe was sent, because a lease counts from there too. */
  const silences: { readonly fromMs: number; readonly toMs: number }[] = [];
  let lastAnsweredSentMs = performance.now();
  const probe = async (): Promise<void> => {
    const sentMs = performance.now();
    if (!(await lab.consul.answersInTime(leader))) return;
    silences.push({ fromMs: lastAnsweredSentMs, toMs: performance.now() });
    lastAnsweredSentMs = Math.max(lastAnsweredSentMs, sentMs);
  };
  // Probes overlap, as renewals do. Otherwise one that waits for a dead server would count its timeout as silence.
  const probing = setInterval(() => void probe(), probeEveryMs);
  const stoppedAtMs = await stopDuring(trial, async () => {
    await fault();
    const endedAtMs = performance.now();
    await eventually(() => lastAnsweredSentMs > endedAtMs, {
      what: `an answer of Consul on ${leader}`,
      timeoutMs: 150_000,
    });
  }).finally(() => clearInterval(probing));

  const longestUntil = (atMs: number): number =>
    Math.max(0, ...silences.map(({ fromMs, toMs }) => Math.min(toMs, atMs) - fromMs)) / 1_000;
  const [seconds, beforeStop] = [longestUntil(Infinity), longestUntil(stoppedAtMs ?? Infinity)];
  trial.figures[silenceFigure] = seconds;
  if (stoppedAtMs !== null) trial.figures[stopFigure] = beforeStop;
  if (beforeStop > tolerated) trial.outageSeconds = seconds;
}
