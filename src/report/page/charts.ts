import { sizeText } from '../../base/size.ts';
import { html, type Html } from './html.ts';
import { lineChart, type Chart, type Series } from './line-chart.ts';
import type { Sample } from './seen.ts';

const mib = 1_024 * 1_024;

/** The charts change only with a new sample, but the page is made every second. */
const drawn = new WeakMap<Sample, Html>();

export function chartsSection(samples: readonly Sample[]): Html {
  const newest = samples.at(-1);
  if (newest === undefined) return html`<p class="quiet">No data yet.</p>`;
  const section = drawn.get(newest) ?? html`${chartsOf(samples).map((chart) => lineChart(chart, newest.atWallMs))}`;
  drawn.set(newest, section);
  return section;
}

function chartsOf(samples: readonly Sample[]): readonly Chart[] {
  const rates = samples.map((sample, at) => ({
    atWallMs: sample.atWallMs,
    value: rateSince(sample, samples[at - 1] ?? null),
  }));
  return [
    { title: 'WAL write rate', series: [{ name: 'cluster', points: rates }], least: mib, say: rateText },
    { title: 'Standby lag', series: seriesOf(samples, ({ lags }) => lags), least: 16 * mib, say: sizeText },
    { title: 'WAL retained by slots', series: seriesOf(samples, ({ kept }) => kept), least: 64 * mib, say: sizeText },
  ];
}

function seriesOf(
  samples: readonly Sample[],
  valuesOf: (sample: Sample) => ReadonlyMap<string, number>,
): readonly Series[] {
  const names = new Set(samples.flatMap((sample) => [...valuesOf(sample).keys()]));
  return [...names].map((name) => ({
    name,
    points: samples.map((sample) => ({ atWallMs: sample.atWallMs, value: valuesOf(sample).get(name) ?? null })),
  }));
}

export function rateText(bytesPerSecond: number): string {
  return `${sizeText(bytesPerSecond)}/s`;
}

/** Bytes of WAL in a second. */
export function rateSince({ atWallMs, written }: Sample, before: Sample | null): number | null {
  if (written === null || before?.written == null || written < before.written || atWallMs <= before.atWallMs)
    return null;
  return ((written - before.written) * 1_000) / (atWallMs - before.atWallMs);
}
