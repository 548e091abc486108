import { describeError } from '../../base/errors.ts';
import { listed } from '../../base/listed.ts';
import { printable } from '../../base/printable.ts';
import { currentStatus } from '../../cluster/members.ts';
import type { AgentConfig } from '../../config/agent.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { DrillResult } from '../../domain/drill.ts';
import type { Recording } from '../../domain/last-drill.ts';
import { codeOf } from '../../domain/reason.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import type { View } from '../../turn/view.ts';
import type { AgentFileOptions } from '../agent.ts';
import { withCluster } from '../cluster.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { waitForKeys } from '../waiting.ts';
import { prepareRecording } from './postgres/record-drill.ts';

/** An agent at rest polls its server every five seconds. */
const publishedWithinMs = 15_000;

/**
 * Returns a function that records the drill which begins now, and waits until the agent has published it, so that the next
 * `slotkeeper slots` shows it. Trouble with either is a warning, and does not change the drill's outcome.
 */
export async function drillRecorder(
  { configFile, maxWalBytes }: AgentFileOptions & { readonly maxWalBytes: number },
  { name, scope, namespace, postgresql }: AgentConfig,
  { consul, verdicts }: View,
  terminal: Terminal,
): Promise<(result: DrillResult) => Promise<void>> {
  const reports = [...(currentStatus(consul.keys)?.extras?.logical ?? [])];
  const incarnations = new Map(reports.map(([slot, { incarnation }]) => [slot, incarnation]));
  // The running agent may have evidence that this process lacks.
  const published = consul.keys?.members.get(name)?.value?.slots.values() ?? [];
  const ready = new Set([...verdicts, ...published].filter(isReadyButForDrills).map(({ slot }) => slot));
  const record = await prepareRecording({ dataDir: postgresql.dataDir, maxWalBytes, incarnations, ready });
  const warn = (text: string): void => terminal.err(printable(`slotkeeper: ${text}`));
  const access = { configFile, consul: null, scope, namespace, tokenFile: null };
  return async (result) => {
    const recording = await record(result).catch((error: unknown) => {
      warn(`the result could not be stored, so it does not affect the verdicts: ${describeError(error)}`);
      return null;
    });
    if (recording === null) return;
    for (const [slot, why] of recording.kept) warn(`${slot} keeps its earlier failure: ${why}`);
    if (recording.unstored.length > 0)
      warn(
        `the failure of ${listed(recording.unstored, 'and', 5)} does not affect the verdicts, because its cause can end while the copy stays the same`,
      );
    if (consul.keys === null || unpublished(consul.keys, name, recording).length === 0) return;
    const missing = await withCluster(access, terminal, (reading) =>
      waitForKeys(reading, publishedWithinMs, terminal.stop, (keys) => {
        const seen = unpublished(keys, name, recording);
        return { isEnough: seen.length === 0, seen };
      }),
    ).catch(() => recording.recorded);
    if (missing.length > 0)
      warn(
        `the result for ${listed(missing, 'and', 5)} is stored, but not published yet; check that the agent on ${name} runs this release`,
      );
  };
}

function isReadyButForDrills({ verdict }: SlotVerdict): boolean {
  return verdict.kind === 'ready' || codeOf(verdict.reason) === 'drill_failed';
}

/** The new records that the member's running agent does not show beside its verdicts. */
function unpublished({ members }: ClusterKeys, member: string, { records, recorded }: Recording): readonly string[] {
  const key = members.get(member);
  return recorded.filter((slot) => {
    const told = key?.session == null ? undefined : key.value?.slots.get(slot);
    return told?.method !== undefined && told.drill?.atWallMs !== records.get(slot)?.atWallMs;
  });
}
