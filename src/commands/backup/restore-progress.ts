import { setTimeout as delay } from 'node:timers/promises';
import { type Measurements, measuringPauseMs, progressFrom, withMeasurement } from '../../domain/progress.ts';
import { copyMeter } from '../../manage/postgres/data/copy-progress.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { stagesDisplay } from '../terminal/progress-display.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** Runs a restore, and shows the stages that it measures. The restore never waits for a measurement. */
export async function withRestoreProgress<T>(
  work: ManagedContext,
  terminal: Terminal,
  run: (measured: ManagedContext) => Promise<T>,
): Promise<T> {
  const [meter, show, ended] = [copyMeter(), stagesDisplay(terminal), new AbortController()];
  const [member, startedAtMs] = [work.place.directory.root, performance.now()];
  const report = async (signal: AbortSignal): Promise<never> => {
    let measurements: Measurements = [];
    for (let tookMs = 0; ;) {
      await delay(measuringPauseMs(tookMs), undefined, { signal });
      const atMs = performance.now();
      const measured = await meter.read();
      signal.throwIfAborted();
      // The first measurement of a stage also reads its total, which says nothing about the cost of the next one.
      tookMs = measured.operation === measurements.at(-1)?.operation ? performance.now() - atMs : 0;
      measurements = withMeasurement(measurements, measured, atMs);
      const { operation } = measured;
      show(
        operation === undefined ? null : { ...progressFrom(operation, null, measurements), member },
        atMs - startedAtMs,
      );
    }
  };
  // It ends by the abort.
  report(ended.signal).catch(() => undefined);
  const result = await run({ ...work, measureBy: meter.measureBy }).finally(() => ended.abort());
  show(null, performance.now() - startedAtMs);
  return result;
}
