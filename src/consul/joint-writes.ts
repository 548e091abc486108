import { mostValueBytes } from './codec/packed.ts';
import type { ScopeKeys } from './keys.ts';
import type { ConsulPort, TxnOperation, TxnResult } from './port.ts';

type Transact = ConsulPort['transact'];

interface Waiting {
  readonly operations: readonly TxnOperation[];
  readonly signal: AbortSignal;
  readonly settle: (result: Promise<TxnResult>) => void;
}

/**
 * Sends writes of `status` and `sync` that begin at the same moment as one transaction. Each transaction makes every agent read the
 * whole prefix and plan again. A refused transaction has changed nothing, so its parts are then sent on their own.
 */
export function withJointWrites(consul: Pick<ConsulPort, 'transact'>, keys: ScopeKeys): Transact {
  const transact: Transact = (operations, signal) => consul.transact(operations, signal);
  const waiting: Waiting[] = [];
  const send = (): void => {
    const parts = waiting.splice(0);
    const all = parts.flatMap(({ operations }) => operations);
    const written = writtenBy(all);
    const bytes = all.reduce((sum, each) => sum + ('value' in each ? Buffer.byteLength(each.value) : 0), 0);
    const isJoint = parts.length > 1 && new Set(written).size === written.length && bytes <= mostValueBytes;
    const joint = isJoint ? transact(all, AbortSignal.any(parts.map(({ signal }) => signal))) : null;
    for (const { operations, signal, settle } of parts) {
      const alone = (): Promise<TxnResult> => transact(operations, signal);
      settle(joint?.then((result) => (result.kind === 'done' ? result : alone())) ?? alone());
    }
  };
  return (operations, signal) => {
    const written = writtenBy(operations);
    if (written.length === 0 || !written.every((key) => key === keys.status || key === keys.sync))
      return transact(operations, signal);
    return new Promise((settle) => {
      if (waiting.push({ operations, signal, settle }) === 1) setImmediate(send);
    });
  };
}

function writtenBy(operations: readonly TxnOperation[]): readonly string[] {
  return operations.filter(({ verb }) => !verb.startsWith('check-')).map(({ key }) => key);
}
