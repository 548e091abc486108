import type { ConsumerLogin } from '../../domain/consumer-login.ts';
import { arrayField, type Complain, describe, flagField, isObject, type JsonObject, textField } from './reading.ts';
import { withoutNulls } from './writing.ts';

export function readConsumerLogins(object: JsonObject, complain: Complain): readonly ConsumerLogin[] {
  return (arrayField(object, 'consumer_logins', complain, 'slotkeeper') ?? []).flatMap((value, index) => {
    const place = `slotkeeper.consumer_logins[${index}]`;
    const text = (name: string): string | null => (isObject(value) ? textField(value, name, complain, place) : null);
    const [slot, role, database] = [text('slot'), text('role'), text('database')];
    if (!isObject(value) || slot === null || role === null || database === null) {
      complain(place, describe(value), 'an object with slot, role and database');
      return [];
    }
    const isTls = flagField(value, 'tls', complain, place) ?? false;
    const login = { slot, role, database, address: text('address'), isTls, method: text('method') };
    return [flagField(value, 'gss', complain, place) === true ? { ...login, isGss: true } : login];
  });
}

export function consumerLoginToJson({
  slot,
  role,
  database,
  address,
  isTls,
  isGss,
  method,
}: ConsumerLogin): JsonObject {
  return withoutNulls({ slot, role, database, address, tls: isTls, gss: isGss ?? null, method });
}
