import { onceForEach, onceForEachPair } from '../../base/once.ts';
import type { ConsumerReport } from '../../domain/consumer.ts';
import { mostSlots } from '../../domain/slot-limit.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';

type Reports = ReadonlyMap<string, ConsumerReport>;

/** The reports on the slots that have a verdict here. Empty on a standby, and while the server does not answer. */
export function ownConsumers({ local, memory, verdicts }: View): Reports {
  return freshLook(local) === null || memory.consumerWatch === null
    ? new Map()
    : reportsOn(memory.consumerWatch.reports, verdicts);
}

const reportsOn = onceForEachPair((all: Reports, verdicts: View['verdicts']): Reports => {
  const reports = new Map<string, ConsumerReport>();
  for (const { slot } of verdicts) {
    const report = all.get(slot);
    if (report !== undefined) reports.set(slot, report);
  }
  return reports;
});

/** The room in the member key for the addresses and names of all clients, which choose their names themselves. */
const clientBytes = 64 * 1_024;

/** The reports for the member key. They always fit into it: once the room is used up, further clients are not named. */
export function publishedConsumers(view: View): Reports {
  return fitted(ownConsumers(view));
}

const fitted = onceForEach((own: Reports): Reports => {
  const reports = new Map<string, ConsumerReport>();
  let room = clientBytes;
  for (const [slot, report] of own) {
    if (reports.size === mostSlots) break;
    // PostgreSQL allows only ASCII in these, so characters are bytes.
    room -= JSON.stringify([report.clientAddress, report.applicationName]).length;
    reports.set(slot, room < 0 ? { ...report, clientAddress: null, applicationName: null } : report);
  }
  return reports;
});

/**
 * The reports with their published rates. A moving average keeps changing after the server has become idle, so a new rate is
 * no reason for a write. The beginning and the end of the growth are.
 */
export function withPublishedGrowth(before: Reports | undefined, now: Reports): Reports {
  return new Map(
    [...now].map(([slot, report]) => {
      const growth = before?.get(slot)?.growth ?? 0;
      return [slot, growth === 0 || report.growth === 0 ? report : { ...report, growth }];
    }),
  );
}
