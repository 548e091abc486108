import { encodeSlotRequests } from '../../consul/codec/slot-requests.ts';
import type { TxnOperation } from '../../consul/port.ts';
import { noSlotRequests, type SlotRequests } from '../../domain/slot-requests.ts';
import { NewerFormatError } from '../../domain/stored-format.ts';
import type { ClusterReading } from '../cluster.ts';

/** The write that adds these requests and removes spent ones. Consul refuses it if the key has changed since it was read. */
export function requestOperation(
  { names, keys }: Pick<ClusterReading, 'names' | 'keys'>,
  added: Partial<SlotRequests>,
): TxnOperation {
  if (keys.slotRequests?.newer !== undefined) throw new NewerFormatError(keys.slotRequests.newer);
  const before = keys.slotRequests?.value ?? noSlotRequests;
  const lost = keys.status?.value?.extras?.lost;
  const open = [...before.recreate].filter(([name, { from }]) => lost?.get(name)?.from === from);
  const value = encodeSlotRequests({ ...before, ...added, recreate: new Map([...open, ...(added.recreate ?? [])]) });
  return { verb: 'cas', key: names.slotRequests, value, index: keys.slotRequests?.modifyIndex ?? 0 };
}
