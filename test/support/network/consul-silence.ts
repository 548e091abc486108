// How long a fault silences Consul is a matter of chance: an election can need further rounds, and a connection that has
// lost several retransmissions in a row stays silent after the loss has ended. The lab measures it without asking slotkeeper.

import { eventually } from '../eventually.ts';
import { whileRepeating } from '../while-repeating.ts';
import type { Trial } from './trial.ts';

/** From docs/lease.md: how long a primary runs while Consul is unavailable, and while only the leader cannot reach it. */
export const toleratedSeconds = { unavailable: 23, cutOff: 18 } as const;
export const silenceFigure = "s of Consul's silence";

/** Plays the fault, waits until Consul answers on the leader's host, and records its longest silence there in `trial`. */
export async function measuringSilence(trial: Trial, tolerated: number, fault: () => Promise<void>): Promise<void> {
  // Patroni asks Consul so rarely that the probe could change when its Consul agent gives up a dead server.
  if (trial.lab.options.agent === 'patroni') return fault();
  let lastAnsweredSentMs = performance.now();
  let longestMs = 0;
  const probe = async (): Promise<boolean> => {
    const sentMs = performance.now();
    if (!(await trial.lab.consul.answersInTime(trial.leader))) return false;
    longestMs = Math.max(longestMs, sentMs - lastAnsweredSentMs);
    lastAnsweredSentMs = sentMs;
    return true;
  };
  await whileRepeating(probe, 500, fault);
  await eventually(probe, { what: `an answer of Consul on ${trial.leader}`, timeoutMs: 150_000, intervalMs: 500 });
  const seconds = longestMs / 1_000;
  trial.figures[silenceFigure] = seconds;
  if (seconds > tolerated) trial.outageSeconds = seconds;
}
