import { adviceOn, codeOf, commandOf, sentenceOf } from './reason.ts';
import type { CheckState } from './service.ts';
import type { SlotVerdict, Verdict, VerdictKind } from './slot.ts';

/** The state of the health check for each verdict; the worst of all slots counts. */
const severities: Readonly<Record<VerdictKind, CheckState['status']>> = {
  ready: 'passing',
  not_ready: 'warning',
  ahead: 'warning',
  orphan: 'warning',
  unprotected: 'warning',
  lost: 'critical',
};

/** Consul keeps 4 KiB of a check's output. The worst slots come first, so that they are never cut off. */
const longestOutput = 4_000;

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
  const status = checkStatusOf(verdicts);
  if (verdicts.length === 0) return { status, output: fitted([...heading, 'no slots to keep on this member']) };
  const at = (severity: CheckState['status']) =>
    verdicts.filter((verdict) => severities[verdict.verdict.kind] === severity);
  const [critical, warning, passing] = [at('critical'), at('warning'), at('passing')];
  const summary = `${passing.length} of ${verdicts.length} slots ready`;
  return { status, output: fitted([...heading, summary, ...[...critical, ...warning].map(describeVerdict)]) };
}

/** The state alone, without building the text. */
export function checkStatusOf(verdicts: readonly SlotVerdict[]): CheckState['status'] {
  const has = (severity: CheckState['status']) => verdicts.some(({ verdict }) => severities[verdict.kind] === severity);
  return has('critical') ? 'critical' : has('warning') ? 'warning' : 'passing';
}

/** As many whole lines as fit; the last one says how many are left out. */
function fitted(lines: readonly string[]): string {
  const taken: string[] = [];
  let length = 0;
  for (const [index, line] of lines.entries()) {
    length += line.length + 1;
    if (length > longestOutput) return [...taken, `and ${lines.length - index} more`].join('\n');
    taken.push(line);
  }
  return taken.join('\n');
}
