import { configIn, isPausedIn } from '../../cluster/config.ts';
import { currentStatus } from '../../cluster/members.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import type { Recreation } from '../../domain/slot-requests.ts';
import { slotKeysFolder } from '../../domain/slot-key.ts';
import { slotNamePattern, tableSyncSlotPattern } from '../../domain/slot.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { confirmed } from '../terminal/confirmation.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { acceptTableSyncLoss } from './accept-table-sync-loss.ts';
import { acknowledgementLines } from './acknowledge-loss.ts';
import { requestOperation } from './slot-requests.ts';

/** The slot to recreate. `database` and `plugin` are needed only where the cluster no longer knows them; null = not given. */
export interface NamedLostSlot {
  readonly slot: string;
  readonly database: string | null;
  readonly plugin: string | null;
}

export interface RecreateSlotOptions extends AccessOptions, NamedLostSlot {
  /** Without asking. */
  readonly force: boolean;
}

/** Creating a slot waits for running transactions. */
const timeoutMs = 60_000;

/** `slotkeeper recreate-slot`: has the leader recreate one lost slot, once. */
export function recreateSlot(options: RecreateSlotOptions, terminal: Terminal): Promise<ExitCode> {
  const { slot, force } = options;
  return withCluster(options, terminal, async (reading) => {
    if (tableSyncSlotPattern.test(slot)) return acceptTableSyncLoss(reading, options, terminal);
    const request = recreationOf(reading.keys, options);
    const question = `The new slot will not deliver the changes from ${formatLsn(request.from)} until now. Stop its consumer first. Recreate ${slot}?`;
    if (!force && !(await confirmed(terminal, question))) return exitCodes.failure;
    const result = await reading.consul.transact(
      [requestOperation(reading, { recreate: new Map([[slot, request]]) })],
      terminal.stop,
    );
    if (result.kind === 'refused')
      throw new Error(`nothing was changed: another request was made at the same time (${result.why}); try again`);
    const waiting = waitForKeys(reading, timeoutMs, terminal.stop, (keys) => {
      const seen = startOfUsable(keys, slot);
      return { isEnough: seen !== null, seen };
    });
    const pending = `the request stays in effect; take the snapshot only after slotkeeper slots stops showing ${slot} as lost`;
    const start = await unlessInterrupted(waiting, terminal, pending);
    if (start === null) {
      terminal.err(`Slot ${slot} was not recreated within ${timeoutMs / 1_000} seconds: ${pending}.`);
      terminal.err('A long transaction may delay it. Run slotkeeper plan on the leader to see other causes.');
      return exitCodes.failure;
    }
    terminal.out(
      `Success: slot ${slot} was recreated at ${formatLsn(start)}. Now take a new snapshot for its consumer, then start the consumer.`,
    );
    for (const line of acknowledgementLines(reading.keys, slot)) terminal.out(line);
    return exitCodes.ok;
  });
}

/** The request for this slot. Throws when the slot is not lost, or the leader could not recreate it. */
export function recreationOf(keys: ClusterKeys, { slot, ...given }: NamedLostSlot): Recreation {
  if (!slotNamePattern.test(slot))
    throw new UsageError('a slot name has 1 to 63 lower-case letters, digits and underscores');
  const extras = currentStatus(keys)?.extras ?? null;
  if (extras === null) throw new Error('there is no leader that has published its slots; try again when there is one');
  const config = configIn(keys);
  if (config === null)
    throw new Error('the cluster configuration is invalid or deleted; correct it with slotkeeper edit-config first');
  if (keys.members.get(leaderName(keys) ?? '')?.value?.role === 'standby_leader')
    throw new Error('this is a standby cluster; recreate the slot in the cluster that it follows');
  const lost = extras.lost.get(slot);
  if (lost === undefined)
    throw new Error(`slot ${slot} is not lost; lost slots: ${[...extras.lost.keys()].join(', ') || 'none'}`);
  if (isPausedIn(keys) && extras.logical.has(slot))
    throw new Error(
      `the invalidated slot ${slot} is not dropped while the cluster is paused; run slotkeeper resume first`,
    );
  const declared = config.slots.get(slot);
  const place = (config.parts?.keyed.get(slot) ?? null) === null ? `slots.${slot}` : slotKeysFolder + slot;
  if (declared?.type === 'physical')
    throw new Error(`${place} is declared as a physical slot; correct the declaration first`);
  const valueOf = (field: 'database' | 'plugin'): string => {
    const value = given[field] ?? (declared ?? extras.logical.get(slot))?.[field] ?? '';
    if (value === '') throw new UsageError(`slot ${slot} is not declared, so --database and --plugin are required`);
    if (declared !== undefined && declared[field] !== value)
      throw new UsageError(`--${field} differs from ${place}.${field}, which is ${declared[field]}`);
    return value;
  };
  return { from: lost.from, database: valueOf('database'), plugin: valueOf('plugin') };
}

function startOfUsable(keys: ClusterKeys, slot: string): Lsn | null {
  const extras = currentStatus(keys)?.extras ?? null;
  if (extras === null || extras.lost.has(slot)) return null;
  return extras.logical.get(slot)?.incarnation ?? extras.unprotected.get(slot) ?? null;
}
