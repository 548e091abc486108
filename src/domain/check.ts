import { listed } from '../base/listed.ts';
import { folded, mostNames } from './folded.ts';
import { adviceOn, codeOf, commandOf, sentenceOf } from './reason.ts';
import type { CheckState } from './service.ts';
import { isExcluded, type SlotVerdict, type Verdict, type VerdictKind } from './slot.ts';

/** The state of the health check for each verdict; the worst of all slots counts. */
const severities: Readonly<Record<VerdictKind, CheckState['status']>> = {
  ready: 'passing',
  not_ready: 'warning',
  ahead: 'warning',
  orphan: 'warning',
  unprotected: 'warning',
  lost: 'critical',
};

/** An operator's choice not to protect a slot is named, but is no alert. */
function severityOf(found: SlotVerdict): CheckState['status'] {
  return isExcluded(found) ? 'passing' : severities[found.verdict.kind];
}

/** Consul keeps 4 KiB of a check's output. The worst slots come first, so that they are never cut off. */
const longestOutput = 4_000;
/** One line must not displace all others. */
const longestLine = 800;

/** The words for each kind of verdict, before its reason. */
export const verdictWords: Readonly<Record<VerdictKind, string>> = {
  ready: 'ready',
  not_ready: 'not ready',
  ahead: 'ahead of the primary',
  orphan: 'no longer followed',
  unprotected: 'not protected',
  lost: 'lost',
};

/** A verdict for logs and JSON: a code for programs, a sentence for people. */
export interface SaidVerdict {
  readonly kind: VerdictKind;
  readonly code?: string;
  readonly reason?: string;
  /** The command that fixes it, ready to run. */
  readonly command?: string;
}

export type SaidSlot = Omit<SlotVerdict, 'verdict'> & { readonly verdict: SaidVerdict };

export function saidSlot(found: SlotVerdict): SaidSlot {
  return { ...found, verdict: saidVerdict(found.verdict) };
}

export function saidVerdict(verdict: Verdict): SaidVerdict {
  if (verdict.kind === 'ready') return verdict;
  const { kind, reason } = verdict;
  const [code, command] = [codeOf(reason), commandOf(reason)];
  return {
    ...{ kind, reason: sentenceOf(reason) },
    ...(code === null ? {} : { code }),
    ...(command === null ? {} : { command }),
  };
}

/** One slot's verdict in one line, e.g. `orders: not ready (not on this standby yet)`. */
export function describeVerdict({ slot, verdict }: Pick<SlotVerdict, 'slot' | 'verdict'>): string {
  const words = `${slot}: ${verdictWords[verdict.kind]}`;
  return verdict.kind === 'ready' ? words : `${words} (${adviceOn(verdict.reason)})`;
}

/**
 * State and text of a member's Consul check `slots`: passing when every slot is ready, critical when one is lost, otherwise
 * warning. Each slot that is not ready gets a line with its reason, the worst first. `heading`: lines before that.
 */
export function checkStateOf(verdicts: readonly SlotVerdict[], heading: readonly string[] = []): CheckState {
  const lines = verdictLines(verdicts, (named) => named.map(describeVerdict));
  return { status: checkStatusOf(verdicts), output: outputOf([...heading, ...lines]) };
}

/** The same text in one line for a person, with each reason once. */
export function verdictsInWords(verdicts: readonly SlotVerdict[]): string {
  const describe = (named: readonly SlotVerdict[]): readonly string[] =>
    folded(named, (found) => ({ about: found.slot, kind: [], text: describeVerdict(found), fix: null })).map(
      ({ first, names: [, ...others] }) =>
        others.length === 0
          ? describeVerdict(first)
          : `${describeVerdict(first)}, likewise ${listed(others, 'and', mostNames)}`,
    );
  return fitted(verdictLines(verdicts, describe), longestOutput).join('; ');
}

/** The counts, then what `describe` says of the slots that are not ready. */
function verdictLines(
  verdicts: readonly SlotVerdict[],
  describe: (named: readonly SlotVerdict[]) => readonly string[],
): readonly string[] {
  if (verdicts.length === 0) return ['no slots to keep on this member'];
  const unready = verdicts.filter(({ verdict }) => verdict.kind !== 'ready');
  const named = (['critical', 'warning', 'passing'] as const).flatMap((severity) =>
    unready.filter((found) => severityOf(found) === severity),
  );
  const summary = (['logical', 'physical'] as const)
    .flatMap((type) => {
      const count = (among: readonly SlotVerdict[]): number => among.filter((found) => found.type === type).length;
      const noun = type === 'logical' ? 'slots' : 'physical slots';
      return count(verdicts) === 0 ? [] : [`${count(verdicts) - count(unready)} of ${count(verdicts)} ${noun} ready`];
    })
    .join('; ');
  return [summary, ...describe(named)];
}

/** The state alone, without building the text. */
export function checkStatusOf(verdicts: readonly SlotVerdict[]): CheckState['status'] {
  return worstStatus(verdicts.map(severityOf));
}

export function worstStatus(statuses: readonly CheckState['status'][]): CheckState['status'] {
  return statuses.includes('critical') ? 'critical' : statuses.includes('warning') ? 'warning' : 'passing';
}

function outputOf(lines: readonly string[]): string {
  return fitted(lines, longestOutput).join('\n');
}

/** As many lines as fit into `most` characters; the last one says how many are left out. */
export function fitted(lines: readonly string[], most: number): readonly string[] {
  const taken: string[] = [];
  let length = 0;
  for (const [index, whole] of lines.entries()) {
    const line = whole.length > longestLine ? `${whole.slice(0, longestLine)}...` : whole;
    length += line.length + 1;
    if (length > most) return [...taken, `and ${lines.length - index} more`];
    taken.push(line);
  }
  return taken;
}
