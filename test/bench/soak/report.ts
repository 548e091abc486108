import type { Series } from '../../support/figures/statistics.ts';
import { formatSample, markdown } from '../../support/figures/table.ts';
import { growthOf } from './growth.ts';
import type { Soak } from './run.ts';
import { consulGauges, memberGauges, type SoakSample } from './sample.ts';

/** The agent keeps no more in `slot_history`. */
const mostHistoryEntries = 100;

/** `grown` names each figure that grew beyond its tolerance. */
export function soakReport(soak: Soak): { readonly text: string; readonly grown: readonly string[] } {
  const { samples, leader } = soak;
  const grown: string[] = [];
  const cell = (name: string, tolerance: number, of: (sample: SoakSample) => number): string => {
    const { early, late, grows } = growthOf(samples.map(of), tolerance);
    if (grows) grown.push(name);
    const text = ({ median, max }: Series): string => `${formatSample(median, true)} (${formatSample(max, true)})`;
    return `${text(early)} → ${text(late)}${grows ? ' **grows**' : ''}`;
  };
  const last = samples.at(-1)!;
  const members = Object.keys(last.members);
  const ofMembers = entriesOf(memberGauges).map(([key, { title, tolerance }]) => [
    title,
    String(tolerance),
    ...members.map((name) => cell(`${title} (${name})`, tolerance, (sample) => sample.members[name]![key])),
  ]);
  const ofConsul = entriesOf(consulGauges).map(([key, { title, tolerance }]) => [
    title,
    String(tolerance),
    cell(`${title} (Consul)`, tolerance, ({ consul }) => consul[key]),
  ]);
  const { entries, bytes } = last.slotHistory;
  if (entries > mostHistoryEntries) grown.push('`slot_history`');
  const count = (value: number): string => formatSample(value, true);
  const text = [
    `PostgreSQL ${soak.postgres}, ha: manage, ${soak.minutes} minutes, ${samples.length} samples. Rows consumed: ${count(soak.rows)}. ` +
      `REST requests: ${count(soak.requests)}, of which ${count(soak.failedRequests)} failed. Slots added and removed: ${soak.passingSlots}.`,
    'Median (maximum) of the second sixth → of the last sixth. ' +
      'A figure grows if its median and its minimum both rise by more than the tolerance.',
    markdown(
      ['member', 'tolerance', ...members.map((name) => (name === leader ? `${name}, leader` : name))],
      ofMembers,
    ),
    markdown(['Consul', 'tolerance', 'cluster'], ofConsul),
    `\`slot_history\` records each dropped slot. It ended with ${entries} of at most ${mostHistoryEntries} entries, in ${count(bytes)} bytes.`,
    grown.length === 0 ? 'Nothing grew beyond its tolerance.' : `Grew: ${grown.join('; ')}.`,
  ].join('\n\n');
  return { text, grown };
}

function entriesOf<Key extends string, Value>(record: Readonly<Record<Key, Value>>): [Key, Value][] {
  return Object.entries(record) as [Key, Value][];
}
