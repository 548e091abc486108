import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ledger, LedgerSlot } from '../../../domain/local.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { decodeLedger, emptyLedger, withPlacedSlots, writeLedgerFile } from '../../../postgres/files/ledger.ts';

export interface SlotsToRemember {
  readonly placed: readonly { readonly name: string; readonly restartLsn: Lsn }[];
  readonly lost: readonly { readonly slot: string; readonly position: Lsn }[];
  /** Whether these are all slots that the original had. */
  readonly isCurrent: boolean;
}

/**
 * Records for the first agent of the restored server what became of the slots. It reports a missing slot as lost, from
 * its consumer's position on (`lostSinceLedger`).
 */
export async function rememberSlots(
  directory: DataDirectory,
  systemIdentifier: string,
  slots: SlotsToRemember,
): Promise<void> {
  await writeLedgerFile(directory, ledgerAfterRestore(await ledgerIn(directory, systemIdentifier), slots));
}

/** `ledger`: the one in the backup. */
export function ledgerAfterRestore(ledger: Ledger, { placed, lost, isCurrent }: SlotsToRemember): Ledger {
  const before = withPlacedSlots(ledger, placed);
  // A slot that was dropped on the original after the backup is not lost. If that is not known, every slot may be.
  const kept = [...before.slots].filter(([slot]) => !isCurrent || placed.some(({ name }) => name === slot));
  const remains = lost.map(({ slot, position }): [string, LedgerSlot] => [
    slot,
    { made: false, decodable: false, firstRestartLsn: null, incarnation: position, identity: null },
  ]);
  return { ...before, slots: new Map([...kept, ...remains]) };
}

/** The ledger of any owner: the agent that reads it checks whose it is. */
async function ledgerIn({ root }: DataDirectory, systemIdentifier: string): Promise<Ledger> {
  try {
    return decodeLedger(await readFile(join(root, storedFiles.ledger.name), 'utf8'));
  } catch {
    return emptyLedger({ member: '', systemIdentifier });
  }
}
