// The status and text of the check of `<scope>-slots`. A `consul watch` runs its handler at each change of either.

import type { AlertState, CheckState } from '../../domain/service.ts';
import type { Alarm } from '../../turn/alarm.ts';
import { lastingMs } from './alarm.ts';

/** One text for all such states: their details are no news, and the last good text would be false. */
export const pendingText = `The health is not OK, but routine work can cause that. It becomes an alert if it lasts ${lastingMs / 1_000} s. For details, run \`slotkeeper status\`.`;

const figuresNote = 'For current figures, run `slotkeeper status`.';

/** WAL positions, and numbers with a unit of size, time or age. */
const figures =
  /\b[\dA-F]+\/[\dA-F]+\b|\b\d[\d.,]* ?(?:%|(?:[kMGTP]i?B|B|ms|s|min|h|d|(?:byte|second|minute|hour|day|transaction)s?)\b)/g;

/** `present`: the check without any delay. `reported`: what Consul has. Null = leave the check as it is. */
export function alertOf({ state }: Alarm, present: CheckState, reported: CheckState | undefined): AlertState | null {
  if (state === 'unread' || state === 'restarted') return null;
  const last = reported?.alert ?? null;
  if (state === 'brief' && last?.status === 'passing') return last;
  if (state === 'brief' || state === 'pending') return { status: 'passing', output: pendingText };
  const hasFigures = withoutFigures(present.output) !== present.output;
  const output = hasFigures ? `${present.output}\n${figuresNote}` : present.output;
  const hasOnlyDrifted =
    last?.status === state && reported?.gist === present.gist && withoutFigures(last.output) === withoutFigures(output);
  return hasOnlyDrifted ? last : { status: state, output };
}

/** Whether the alarm has changed since that was reported. */
export function isOutdated(reported: AlertState | null, { state }: Alarm): boolean {
  if (state === 'unread' || state === 'restarted') return false;
  if (state === 'brief') return reported?.status !== 'passing';
  if (state === 'pending') return reported?.output !== pendingText;
  return reported?.status !== state || reported.output === pendingText;
}

function withoutFigures(text: string): string {
  return text.replaceAll(figures, '#');
}
