import type { Allowance, Evidence, WritableRun, WritePeriod } from './evidence.ts';
import { failed, notChecked, passed, seconds, type Finding } from './finding.ts';

export function checkOneWritable({ runs = [] }: Evidence): Finding {
  if (runs.length === 0) return notChecked('no writable server was observed');
  const pairs = overlapping(runs).map((pair) => pair.map(describeRun).join(' and '));
  return pairs.length > 0 ? failed(pairs.join('; ')) : passed(runs.map(({ server }) => server).join(', '));
}

/** The pairs of runs that certainly overlap: neither can have ended before the other began, however late the answers were. */
export function overlapping(runs: readonly WritableRun[]): readonly (readonly [WritableRun, WritableRun])[] {
  const mayBeBefore = (one: WritableRun, other: WritableRun): boolean =>
    one.lastRequestedAtMs < other.firstAnsweredAtMs;
  return runs.flatMap((one, index) =>
    runs
      .slice(index + 1)
      .filter((other) => other.server !== one.server && !mayBeBefore(one, other) && !mayBeBefore(other, one))
      .map((other) => [one, other] as const),
  );
}

function describeRun({ server, firstAnsweredAtMs, lastRequestedAtMs }: WritableRun): string {
  return `${server} was writable from ${seconds(firstAnsweredAtMs)} to ${seconds(lastRequestedAtMs)}`;
}

export function checkWriteBudget({ writes = [] }: Evidence, { withoutWritesMs }: Allowance): Finding {
  if (writes.length === 0) return notChecked('no client tried to write');
  const longestMs = Math.max(...writes.map(longestWithoutWritesMs));
  const measured = `${seconds(longestMs)} without writes`;
  if (withoutWritesMs === undefined) return notChecked(`${measured}, but the scenario has no budget`);
  return (longestMs > withoutWritesMs ? failed : passed)(`${measured}, budget ${seconds(withoutWritesMs)}`);
}

/** Includes the time before the first write and after the last, so that an outage that never ends is measured too. */
export function longestWithoutWritesMs({ fromMs, toMs, acceptedAtMs }: WritePeriod): number {
  const inside = acceptedAtMs.filter((atMs) => atMs > fromMs && atMs < toMs).sort((a, b) => a - b);
  return [...inside, toMs].reduce((longest, atMs, index) => Math.max(longest, atMs - (inside[index - 1] ?? fromMs)), 0);
}
