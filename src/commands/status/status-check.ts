import { alertText, furtherConcerns, headlineOf, healthWord } from '../../agent/plan/assessment-words.ts';
import { describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';
import { assess, type ClusterHealth, healthCodes } from '../../cluster/assessment.ts';
import { isHarmless } from '../../cluster/slot-outlook.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { ConsulError } from '../../consul/port.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { withCluster } from '../cluster.ts';
import type { ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface PluginResult {
  readonly health: ClusterHealth;
  readonly text: string;
  /** The values for graphs, as `name=value`. */
  readonly figures: readonly string[];
}

/** `slotkeeper status --check`: always prints one line, and exits like a monitoring plugin (Nagios, Icinga, Checkmk). */
export async function statusCheck(options: AccessOptions, terminal: Terminal): Promise<ExitCode> {
  const { health, text, figures } = await withCluster(options, terminal, ({ keys }) => checkResult(keys)).catch(
    (error: unknown): PluginResult => ({ health: 'unknown', text: failureText(error), figures: [] }),
  );
  // In the output of a plugin, everything after a `|` is figures.
  const words = text.replaceAll(/\s+/g, ' ').replaceAll('|', '/');
  terminal.out(
    `SLOTKEEPER ${healthWord({ health })} - ${words}${figures.length === 0 ? '' : ` | ${figures.join(' ')}`}`,
  );
  return healthCodes[health];
}

function failureText(error: unknown): string {
  return `${error instanceof ConsulError ? 'Consul: ' : ''}${redact(describeError(error))}`;
}

/** Monitoring systems cut long lines. */
const mostConcerns = 2;

export function checkResult(keys: ClusterKeys): PluginResult {
  const { health, outlook, missing } = assess(keys);
  const concerns = furtherConcerns(assess(keys));
  const { slots } = outlook;
  const figures = [
    `slots=${slots.length}`,
    `slots_at_risk=${slots.filter((slot) => !isHarmless(slot)).length}`,
    `slots_lost=${keys.status?.value?.extras?.lost.size ?? 0}`,
    `members_missing=${missing.length}`,
  ];
  const more = concerns.length > mostConcerns ? [`and ${concerns.length - mostConcerns} more`] : [];
  const problems = [...concerns.slice(0, mostConcerns).map(alertText), ...more].join('; ');
  const text = `${headlineOf(assess(keys)).join(' ')}${problems === '' ? '' : ` Other problems: ${redact(printable(problems))}.`}`;
  return { health, text, figures: health === 'unknown' ? [] : figures };
}
