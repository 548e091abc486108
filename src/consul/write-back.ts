import type { ActionOf, Remembered } from '../domain/action.ts';
import { encodeFailsafe, encodeSync, encodeTerms } from './codec/lead.ts';
import { encodeLease } from './codec/lease-key.ts';
import type { ScopeKeys } from './keys.ts';
import type { TxnOperation } from './port.ts';

/** One transaction, so that an agent that starts meanwhile finds all of the values or none. It never replaces a later write. */
export function writeBack(keys: ScopeKeys, { values, request }: ActionOf<'write_back'>): readonly TxnOperation[] {
  const writes = values.map((each): TxnOperation => {
    const { name, index, origin } = each;
    return { verb: 'cas', key: keys[name], value: textOf(each), index, origin };
  });
  return request === null ? writes : [...writes, { verb: 'delete-cas', key: keys.failover, index: request }];
}

function textOf({ name, value }: Remembered): string {
  switch (name) {
    case 'config':
      return value;
    case 'sync':
      return encodeSync(value);
    case 'terms':
      return encodeTerms(value);
    case 'failsafe':
      return encodeFailsafe(value);
    case 'lease':
      return encodeLease(value);
  }
}
