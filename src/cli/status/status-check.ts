import { describeError } from '../../base/errors.ts';
import { alarmOf, isHarmless, outlookOf } from '../../cluster/outlook.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { sayOutlook } from '../../plan/outlook-words.ts';
import { redact } from '../../report/redact.ts';
import { withCluster } from '../cluster.ts';
import type { ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** Exit codes of a monitoring plugin (Nagios, Icinga, Checkmk), which are not those of the other commands. */
const pluginCodes = { OK: 0, WARNING: 1, CRITICAL: 2, UNKNOWN: 3 } as const satisfies Readonly<
  Record<string, ExitCode>
>;

export interface PluginResult {
  readonly state: keyof typeof pluginCodes;
  readonly text: string;
  /** The values for graphs, as `name=value`. */
  readonly figures: readonly string[];
}

/** `slotkeeper status --check`: always prints one line, and returns an exit code. */
export async function statusCheck(options: AccessOptions, terminal: Terminal): Promise<ExitCode> {
  const { state, text, figures } = await withCluster(options, terminal, ({ keys }) => checkResult(keys)).catch(
    (error: unknown): PluginResult => ({ state: 'UNKNOWN', text: redact(describeError(error)), figures: [] }),
  );
  // In the output of a plugin, everything after a `|` is figures.
  const words = text.replaceAll(/\s+/g, ' ').replaceAll('|', '/');
  terminal.out(`SLOTKEEPER ${state} - ${words}${figures.length === 0 ? '' : ` | ${figures.join(' ')}`}`);
  return pluginCodes[state];
}

const states = { ok: 'OK', warning: 'WARNING', critical: 'CRITICAL' } as const;

export function checkResult(keys: ClusterKeys): PluginResult {
  const outlook = outlookOf(keys);
  const { slots } = outlook;
  const lost = [...(keys.status?.value?.extras?.lost.keys() ?? [])];
  const atRisk = slots.filter((slot) => !isHarmless(slot)).length;
  const already = lost.length === 0 ? '' : `lost already: ${lost.join(', ')}. `;
  const figures = [`slots=${slots.length}`, `slots_at_risk=${atRisk}`, `slots_lost=${lost.length}`];
  return { state: states[alarmOf(outlook, keys)], text: already + sayOutlook(outlook), figures };
}
