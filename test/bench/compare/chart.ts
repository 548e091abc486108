// A dot plot with one panel for each section. The figures span four orders of magnitude, so the scales are logarithmic.

import { html, type Html } from '../../../src/report/page/html.ts';
import { seriesOf, valueOf, type Sample, type Series } from '../../support/figures/statistics.ts';
import { formatSample } from '../../support/figures/table.ts';
import { contenderNames, contenders, type ContenderName } from './contenders.ts';
import { samplesOf, type Result } from './results.ts';
import { resultsOf, sectionsOf, type Section } from './sections.ts';

const width = 960;
const margin = 16;
const panelWidth = (width - 3 * margin) / 2;
const plot = { left: 196, right: panelWidth - 52 };
const markHeight = 13;
const lineGap = 8;
const headHeight = 84;

/** A product keeps its color, and is hollow at its fastest settings. */
const markers: Readonly<Record<ContenderName, { readonly shape: string; readonly style: string }>> = {
  observe: { shape: 'M0,-5l5,5l-5,5l-5,-5z', style: 'slotkeeper' },
  slotkeeper: { shape: 'M-4,0a4,4 0 1 0 8,0a4,4 0 1 0 -8,0', style: 'slotkeeper' },
  'slotkeeper-fast': { shape: 'M-4,0a4,4 0 1 0 8,0a4,4 0 1 0 -8,0', style: 'slotkeeper hollow' },
  patroni: { shape: 'M-3.5,-3.5h7v7h-7z', style: 'patroni' },
  'patroni-fast': { shape: 'M-3.5,-3.5h7v7h-7z', style: 'patroni hollow' },
  native: { shape: 'M0,-4.5l4.5,8h-9z', style: 'native' },
};

// The chart paints its own background, because the page's theme may differ from the browser's.
const style = html`<style>
  svg {
    color: #1f2328;
    font:
      12px system-ui,
      sans-serif;
  }
  text {
    fill: currentColor;
    dominant-baseline: central;
  }
  path {
    fill: currentColor;
    stroke: currentColor;
    stroke-width: 1.5;
  }
  .paper,
  .hollow .marker {
    fill: #fff;
  }
  .band {
    fill: #808080;
    opacity: 0.1;
  }
  .grid {
    stroke: #808080;
    stroke-width: 1;
    opacity: 0.4;
  }
  .title {
    font-size: 13px;
    font-weight: 600;
  }
  .small {
    font-size: 11px;
  }
  .slotkeeper {
    color: #0068a8;
  }
  .patroni {
    color: #b84e00;
  }
  .native {
    color: #007a59;
  }
  @media (prefers-color-scheme: dark) {
    svg {
      color: #e6edf3;
    }
    .paper,
    .hollow .marker {
      fill: #0d1117;
    }
    .slotkeeper {
      color: #56b4e9;
    }
    .patroni {
      color: #f0a030;
    }
    .native {
      color: #3fcf9f;
    }
  }
</style>`;

interface Mark {
  readonly contender: ContenderName;
  /** Null if every run failed. */
  readonly spread: Series<Sample> | null;
}

interface Panel {
  readonly height: number;
  readonly content: Html;
}

function marker(contender: ContenderName, x: number, y: number): Html {
  return html`<path class="marker" transform="translate(${x} ${y})" d="${markers[contender].shape}" />`;
}

/** Whole powers of ten that enclose the values. Zero is drawn at the left end. */
function scaleOf(values: readonly number[]): { readonly ticks: number[]; readonly x: (value: number) => number } {
  const exponents = values.filter((value) => value > 0).map(Math.log10);
  const from = exponents.length === 0 ? 0 : Math.max(-2, Math.floor(Math.min(...exponents)));
  const to = Math.max(from + 1, Math.ceil(Math.max(...exponents)));
  const share = (value: number): number => Math.max(0, (Math.log10(value) - from) / (to - from));
  return {
    ticks: Array.from({ length: to - from + 1 }, (_, index) => 10 ** (from + index)),
    x: (value) => Math.round(plot.left + share(value) * (plot.right - plot.left)),
  };
}

function drawMark({ contender, spread }: Mark, x: (value: number) => number, y: number, isCount: boolean): Html {
  const [from, at, to] =
    spread === null
      ? [plot.left, plot.left, plot.left]
      : [x(valueOf(spread.min)), x(valueOf(spread.median)), x(valueOf(spread.max))];
  const label = spread === null ? 'failed' : formatSample(spread.median, isCount);
  return html`<g class="${markers[contender].style}">
    <path d="M${from},${y}H${to}" />
    ${marker(contender, at, y)}
    <text class="small" x="${Math.max(to, at + 4) + 4}" y="${y}">${label}</text>
  </g>`;
}

function drawPanel(results: readonly Result[], section: Section): Panel {
  const lines = section.lines.map((line) => ({
    title: line.title,
    marks: contenderNames.flatMap((contender): Mark[] => {
      const own = line.contenders.includes(contender) ? resultsOf(results, line, contender) : [];
      const samples = samplesOf(own, line.figure);
      return own.length === 0 ? [] : [{ contender, spread: samples.length === 0 ? null : seriesOf(samples) }];
    }),
  }));
  const spreads = lines.flatMap(({ marks }) => marks.flatMap(({ spread }) => spread ?? []));
  const { ticks, x } = scaleOf(spreads.flatMap(({ min, max }) => [valueOf(min), valueOf(max)]));
  const top = 22;
  let bottom = top;
  const drawn = lines
    .filter(({ marks }) => marks.length > 0)
    .map(({ title, marks }, index) => {
      const [y, height] = [bottom, marks.length * markHeight + lineGap];
      bottom += height;
      const markY = (place: number): number => y + lineGap / 2 + (place + 0.5) * markHeight;
      return [
        index % 2 === 0 ? html`<rect class="band" y="${y}" width="${panelWidth}" height="${height}" />` : null,
        html`<text x="4" y="${y + height / 2}">${title}</text>`,
        marks.map((mark, place) => drawMark(mark, x, markY(place), section.kind === 'count')),
      ];
    });
  const axis = ticks.map(
    (tick) =>
      html`<path class="grid" d="M${x(tick)},${top}V${bottom + 3}" />
        <text class="small" x="${x(tick)}" y="${bottom + 11}" text-anchor="middle"
          >${tick.toLocaleString('en-US')}</text
        >`,
  );
  return { height: bottom + 34, content: html`<text class="title" y="8">${section.title}</text>${axis}${drawn}` };
}

/** Fills the left column up to about half of the total height, then the right one. */
function layOut(panels: readonly Panel[]): Panel {
  const half = panels.reduce((sum, { height }) => sum + height, 0) / 2;
  const heights = [0, 0];
  const placed = panels.map(({ height, content }) => {
    const column = heights[1] === 0 && heights[0]! + height / 2 <= half ? 0 : 1;
    const y = headHeight + heights[column]!;
    heights[column]! += height;
    return html`<g transform="translate(${margin + column * (panelWidth + margin)} ${y})">${content}</g>`;
  });
  return { height: headHeight + Math.max(...heights), content: html`${placed}` };
}

export function comparisonChart(results: readonly Result[]): string {
  const charted = sectionsOf(results).filter(({ isCharted }) => isCharted);
  const { height, content } = layOut(charted.map((section) => drawPanel(results, section)));
  const legend = contenderNames.map((name, index) => {
    const x = margin + 5 + index * 150;
    return html`<g class="${markers[name].style}">
      ${marker(name, x, 24)}
      <text x="${x + 11}" y="24">${contenders[name].title}</text>
    </g>`;
  });
  const chart = html`<svg
    xmlns="http://www.w3.org/2000/svg"
    role="img"
    width="${width}"
    viewBox="0 0 ${width} ${height}"
  >
    <title>slotkeeper, Patroni and native slot synchronization compared</title>
    ${style}
    <rect class="paper" width="${width}" height="${height}" rx="6" />
    ${legend}
    <text x="${margin}" y="52">
      Markers show the median and lines the range. Scales are logarithmic; further left is better.
    </text>
    ${content}
  </svg>`;
  return `${chart.text.replaceAll(/^ +/gm, '')}\n`;
}
