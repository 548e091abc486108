import { shell } from '../../base/command.ts';
import { listed } from '../../base/listed.ts';
import { mostNames } from '../../cluster/concern.ts';
import { type Loss, newestLossOf, slotsOf, unacknowledgedLosses } from '../../cluster/losses.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { NewerFormatError } from '../../domain/stored-format.ts';
import { noKeysText, withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** `slotkeeper acknowledge-loss`: ends the report of a loss, and of those recorded before it. */
export function acknowledgeLoss(
  options: AccessOptions & { readonly id: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const { id } = options;
  return withCluster(options, terminal, async (reading) => {
    const { keys, names, consul } = reading;
    if (reading.isNew) throw new Error(noKeysText(reading));
    const covered = lossesUpTo(keys, id);
    if (covered.length === 0) {
      terminal.out(`Loss ${id} is already acknowledged.`);
    } else {
      // Without the check, this could replace the acknowledgement of a later loss.
      const index = keys.acknowledgedLoss?.modifyIndex ?? 0;
      const operation = { verb: 'cas', key: names.acknowledgedLoss, value: id, index } as const;
      const result = await consul.transact([operation], terminal.stop);
      if (result.kind === 'refused') throw new Error(`nothing was acknowledged (${result.why}); try again`);
      terminal.out(`Success: acknowledged the gaps of ${namesOf(covered)} up to loss ${id}.`);
    }
    const later = unacknowledgedLosses(keys).slice(covered.length);
    if (later.length > 0)
      terminal.err(`Later gaps of ${namesOf(later)} are not acknowledged. Run slotkeeper status to see them.`);
    return exitCodes.ok;
  });
}

/** What an acknowledgement with this ID newly covers. Throws if the history has no such ID. */
export function lossesUpTo(keys: ClusterKeys, id: string): readonly Loss[] {
  if (keys.slotHistory?.newer !== undefined) throw new NewerFormatError(keys.slotHistory.newer);
  const entry = keys.slotHistory?.value?.find(({ lossId }) => lossId !== undefined && String(lossId) === id);
  const lossId = entry?.lossId;
  if (lossId === undefined)
    throw new UsageError(`no recorded loss has the ID ${JSON.stringify(id)}; slotkeeper status shows the ID`);
  return unacknowledgedLosses(keys).filter((loss) => loss.id <= lossId);
}

/** The last step after the repair of a lost slot; empty if its loss is acknowledged. */
export function acknowledgementLines(keys: ClusterKeys, slot: string): readonly string[] {
  const id = newestLossOf(keys, slot);
  if (id === null) return [];
  return [`The health reports the gap until you run ${shell`slotkeeper acknowledge-loss ${id}`.text}`];
}

function namesOf(losses: readonly Loss[]): string {
  return listed(slotsOf(losses), 'and', mostNames);
}
