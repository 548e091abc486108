import type { AgentEvent } from '../event/event.ts';

/** So many refusals a minute show who tries what; more of them would only fill the disk. */
export const mostEachMinute = 10;
const minuteMs = 60_000;

/** Events that anybody who reaches the port can cause as often as he likes. */
function isRefusal(event: AgentEvent): boolean {
  if (event.kind === 'command_answered') return event.status >= 400;
  return event.kind === 'rest_access_refused' || event.kind === 'rest_request_failed';
}

/** Passes on all events except refusals beyond the first few of each minute, of which only the number is reported. */
export function withFewRefusals(report: (event: AgentEvent) => void): (event: AgentEvent) => void {
  let count = 0;
  const endMinute = (): void => {
    const unsaid = count - mostEachMinute;
    count = 0;
    if (unsaid > 0) report({ kind: 'rest_refusals_unsaid', count: unsaid });
  };
  return (event) => {
    if (isRefusal(event)) {
      count += 1;
      if (count === 1) setTimeout(endMinute, minuteMs).unref();
      if (count > mostEachMinute) return;
    }
    report(event);
  };
}
