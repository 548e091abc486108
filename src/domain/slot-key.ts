import { nearest } from '../base/nearest.ts';
import { type ConfigDocument, readConfigDocument } from './config-document.ts';
import type { ConfigIssue } from './config-status.ts';
import type { DecodedConfig } from './config.ts';
import type { DeclaredSlot } from './slot.ts';

/** The folder of the slot keys, below the scope. */
export const slotKeysFolder = 'config/slots/';

/** The fields of a slot's declaration. */
export const slotFields: readonly string[] = ['type', 'database', 'plugin', 'failover', 'publications', 'cluster_type'];

/** The value of a key below `config/`, which should declare one slot. */
export interface SlotKey {
  /** The slot's name; null = the key is misplaced. */
  readonly name: string | null;
  readonly text: string;
  /** Null = `issues` has an error. */
  readonly slot: DeclaredSlot | null;
  /** The declaration applies only in this kind of cluster. */
  readonly clusterType?: 'primary' | 'standby';
  readonly issues: readonly ConfigIssue[];
}

/** The answer to a key that looks like configuration, but has a name that nothing reads. */
export const notRead: ConfigIssue = {
  severity: 'error',
  message: `the key is not read; a slot belongs in ${slotKeysFolder}<name>, and any other setting in the key config`,
};

const forms = '{"database": …, "plugin": …} or {"type": "physical"}';

/** Reads the key with this name below the scope. `decode` judges it as an entry of `slots`, so both have the same rules. */
export function decodeSlotKey(path: string, text: string, decode: (raw: string) => DecodedConfig): SlotKey {
  const name = path.startsWith(slotKeysFolder) ? path.slice(slotKeysFolder.length) : '';
  if (name === '' || name.includes('/')) return { name: null, text, slot: null, issues: [notRead] };
  const invalid = (issue: ConfigIssue): SlotKey => ({ name, text, slot: null, issues: [issue] });
  const read = readConfigDocument(text);
  if ('error' in read) return invalid(read.issue);
  const { cluster_type: clusterType, ...fields } = read.document;
  const isLimited = clusterType === 'primary' || clusterType === 'standby';
  const { config, issues: found = [] } = decode(
    JSON.stringify({ slots: { [name]: isLimited ? fields : read.document } }),
  );
  const issues = found
    .map(withinEntry)
    .map((issue): ConfigIssue => (losesField(read.document, issue) ? { ...issue, severity: 'error' } : issue));
  if (issues.some(({ severity }) => severity === 'error')) return { name, text, slot: null, issues };
  const slot = config?.slots.get(name);
  // In the document an entry without a type is a physical slot. Here that would turn a mistake into a slot that retains WAL.
  if (slot?.type !== 'logical' && (fields['type'] ?? null) === null)
    return invalid({ severity: 'error', message: `the value declares no slot; allowed: ${forms}` });
  if (slot === undefined) {
    const message = 'is physical, but Patroni manages the physical slots; declare the slot in the key config';
    return invalid({ severity: 'error', path: 'type', message });
  }
  return { name, text, slot, ...(isLimited ? { clusterType } : {}), issues };

  function withinEntry({ severity, message, path: inDocument = '' }: ConfigIssue): ConfigIssue {
    const entry = `slots.${name}.`;
    return inDocument.startsWith(entry)
      ? { severity, message, path: inDocument.slice(entry.length) }
      : { severity, message: `the slot's name ${message}` };
  }
}

/**
 * Whether an issue is about a field that was meant and would be ignored: it is misspelled, or its value is malformed. The slot
 * would then be another one than was declared. For example, it would be created before its publication, and never deliver.
 */
function losesField(entry: ConfigDocument, { path }: ConfigIssue): boolean {
  if (path === undefined) return false;
  if (slotFields.includes(path)) return path === 'publications';
  const meant = nearest(path.trim(), slotFields);
  return meant !== null && (entry[meant] ?? null) === null;
}
