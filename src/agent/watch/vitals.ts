import { pause } from '../../manage/watch/timeout.ts';
import type { VitalsAnswer } from '../../postgres/monitor-port.ts';
import type { Emit, LocalPlace } from './local-look.ts';

const everyMs = 2_000;

/**
 * Checks the server's processes and storage until `stop` is aborted, independently of the looks, which may hang or succeed on a
 * broken server. A healthy server is not reported again. `isSilent`: whether the last look failed.
 */
export async function watchVitals(
  { server: { monitor }, managed, clock }: LocalPlace,
  isSilent: () => boolean,
  emit: Emit,
  stop: AbortSignal,
): Promise<void> {
  if (monitor === undefined) return;
  let wasHealthy = true;
  let wasHidden = false;
  for (;;) {
    await pause(clock, everyMs, stop);
    if (stop.aborted) return;
    // A check that fails, for example for lack of file descriptors, is no evidence of a fault.
    const { hidden, ...vitals } = await monitor
      .vitals({ testsStorage: managed !== null, isSilent: isSilent() })
      .catch((): VitalsAnswer => ({ fault: null, isIdle: false }));
    const isHealthy = vitals.fault === null && !vitals.isIdle;
    if (!isHealthy || !wasHealthy) emit({ kind: 'vitals', vitals });
    wasHealthy = isHealthy;
    // Observing needs only SQL.
    const present = managed !== null && hidden !== undefined;
    const problem = { code: 'server_not_visible', severity: 'error', what: '', fix: null, ...hidden } as const;
    if (present !== wasHidden) emit({ kind: 'problem', present, problem });
    wasHidden = present;
  }
}
