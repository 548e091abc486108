import { printable } from '../../../base/printable.ts';

/** One thing that would change if slotkeeper took this member over. It contains no secret. */
export interface Difference {
  readonly kind: 'setting' | 'authentication' | 'script' | 'service' | 'node' | 'configuration';
  /** A setting, a file, a service ID or a node. */
  readonly name: string;
  /** The part of it that changes, such as a service's tags; null = all of it. */
  readonly part: string | null;
  /** Null = absent. */
  readonly from: string | null;
  readonly to: string | null;
  readonly needsRestart: boolean;
}

export function difference(
  kind: Difference['kind'],
  name: string,
  from: string | null,
  to: string | null,
  part: string | null = null,
): Difference {
  return { kind, name, part, from, to, needsRestart: false };
}

const labels: Readonly<Record<Difference['kind'], string>> = {
  setting: 'setting',
  authentication: 'file',
  script: 'script',
  service: 'Consul service',
  node: 'Consul node',
  configuration: 'configuration',
};

/** The preview for people. `differences` null = there is no preview. */
export function takeoverLines(member: string, differences: readonly Difference[] | null): readonly string[] {
  if (differences === null) return [];
  const lines = differences.length === 0 ? ['nothing'] : differences.map(lineOf);
  return [`What ha: manage would change on ${member}`, ...lines.map((line) => `  ${line}`)].map(printable);
}

function lineOf({ kind, name, part, from, to, needsRestart }: Difference): string {
  const shown = (value: string | null): string => (value === '' ? "''" : (value ?? '(none)'));
  const subject = `${labels[kind]} ${name}${part === null ? '' : `, ${part}`}`;
  return `${subject}: ${shown(from)} -> ${shown(to)}${needsRestart ? ' (at the next restart)' : ''}`;
}
