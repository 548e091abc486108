import type { Allowance, Evidence, Failover } from './evidence.ts';
import { failed, passed, seconds, worstOf, type Finding } from './finding.ts';

export function checkPredictions({ failovers = [] }: Evidence, { takeoverSlackMs = 5_000 }: Allowance): Finding {
  const parts = failovers.flatMap((one) => [ofSuccessor(one), ...ofTime(one, takeoverSlackMs), ...ofSlots(one)]);
  return worstOf(parts, 'no failover followed a prediction');
}

function ofSuccessor({ predicted, successor }: Failover): Finding {
  const named = [predicted.successor, ...predicted.or_else];
  const detail = `${successor ?? 'no member'} took over, predicted ${named.map((name) => name ?? 'none').join(' or ')}`;
  return named.includes(successor) ? passed(detail) : failed(detail);
}

function ofTime({ predicted, took }: Failover, slackMs: number): readonly Finding[] {
  const predictedMs = took?.after === 'host' ? predicted.after_host_loss_ms : predicted.takes_over_ms;
  if (took === undefined || predictedMs === null) return [];
  const detail = `the takeover took ${seconds(took.ms)}, predicted ${seconds(predictedMs)}`;
  return [took.ms > predictedMs + slackMs ? failed(detail) : passed(detail)];
}

function ofSlots({ predicted, successor, slots }: Failover): readonly Finding[] {
  if (slots === undefined) return [];
  const outcomes = predicted.standbys.find(({ member }) => member === successor)?.slots ?? [];
  return outcomes.map(({ slot, outcome }) => {
    const hasGap = slots.withGap.includes(slot);
    // A slot may become ready between the prediction and the failure.
    const isTrue = outcome === 'goes_on' || outcome === 'repeats' ? !hasGap : hasGap || slots.ready.includes(slot);
    return (isTrue ? passed : failed)(`${slot} has ${hasGap ? 'a' : 'no'} recorded gap, predicted ${outcome}`);
  });
}
