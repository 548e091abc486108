import { html, type Html } from './html.ts';

export interface Point {
  readonly atWallMs: number;
  /** Null = not known then. */
  readonly value: number | null;
}

export interface Series {
  readonly name: string;
  /** Oldest first. */
  readonly points: readonly Point[];
}

export interface Chart {
  readonly title: string;
  readonly series: readonly Series[];
  /** The lowest top of the scale, so that small values do not look large. */
  readonly least: number;
  readonly say: (value: number) => string;
}

/** The drawing is stretched to the room that it gets. Its labels are HTML, so they keep their size. */
const [width, height] = [600, 100];
const minuteMs = 60_000;
/** As many as there are colours. */
const mostSeries = 6;

/** Up to an hour as lines with a scale and a legend. Of many series, those with the highest values are drawn. */
export function lineChart({ title, series, least, say }: Chart, endMs: number): Html {
  const known = series
    .map(({ name, points }) => {
      const recent = points.filter(({ atWallMs }) => endMs - atWallMs <= 60 * minuteMs);
      const values = recent.flatMap(({ value }) => value ?? []);
      return { name, points: recent, count: values.length, peak: Math.max(0, ...values) };
    })
    .filter(({ count }) => count >= 2);
  if (known.length === 0)
    return html`<figure class="chart">
      <figcaption>${title}</figcaption>
      <p class="quiet">No data yet.</p>
    </figure>`;
  const drawn = known
    .toSorted((a, b) => b.peak - a.peak)
    .slice(0, mostSeries)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  // Sizes have binary units, so a power of two and its half are round numbers.
  const top = 2 ** Math.ceil(Math.log2(Math.max(least, ...drawn.map(({ peak }) => peak))));
  const startMs = Math.min(...drawn.map(({ points }) => points[0]?.atWallMs ?? endMs));
  const minutes = endMs - startMs <= 10 * minuteMs ? 10 : 60;
  const place = (atWallMs: number, value: number): string =>
    `${(width * (1 - (endMs - atWallMs) / (minutes * minuteMs))).toFixed(1)} ${(height * (1 - value / top)).toFixed(1)}`;
  const latest = ({ points }: Series): string => {
    const value = points.at(-1)?.value ?? null;
    return value === null ? 'unknown' : say(value);
  };
  const described = drawn.map((one) => `${one.name}: peak ${say(one.peak)}, now ${latest(one)}`).join('; ');
  return html`<figure class="chart">
    <figcaption>
      ${title} ${known.length > drawn.length ? html`<small>the highest ${drawn.length}</small>` : null}
    </figcaption>
    <p class="scale values">${[top, top / 2, 0].map((value) => html`<span>${say(value)}</span>`)}</p>
    <svg
      viewBox="0 0 ${width} ${height}"
      preserveAspectRatio="none"
      role="img"
      aria-label="${title} in the last ${minutes} minutes. ${described}"
    >
      <path class="grid" d="M0 0H${width}M0 ${height / 2}H${width}M0 ${height}H${width}M${width / 2} 0V${height}" />
      ${drawn.map(({ points }, at) => html`<path class="series-${at}" d="${pathOf(points, place)}" />`)}
    </svg>
    <p class="scale times"><span>${minutes} min ago</span><span>${minutes / 2} min ago</span><span>now</span></p>
    <ul class="legend">
      ${drawn.map((one, at) => html`<li class="series-${at}">${one.name} <b>${latest(one)}</b></li>`)}
    </ul>
  </figure>`;
}

/** An unknown value leaves a gap in the line. */
function pathOf(points: readonly Point[], place: (atWallMs: number, value: number) => string): string {
  return points
    .map(({ atWallMs, value }, at) =>
      value === null ? '' : `${(points[at - 1]?.value ?? null) === null ? 'M' : 'L'}${place(atWallMs, value)}`,
    )
    .join('');
}
