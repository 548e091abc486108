import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { decodeLedger } from '../../../postgres/files/ledger.ts';

/** The settings in `postgresql.auto.conf` that the ledger proves an agent has set. All others count as the operator's. */
export async function alteredByAgent({ root }: DataDirectory): Promise<ReadonlySet<string>> {
  try {
    const { settingsSet, feedbackSet } = decodeLedger(await readFile(join(root, storedFiles.ledger.name), 'utf8'));
    return new Set([...settingsSet, ...(feedbackSet ? ['hot_standby_feedback'] : [])]);
  } catch {
    return new Set();
  }
}
