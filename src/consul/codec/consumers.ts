import type { ConsumerReport } from '../../domain/consumer.ts';
import {
  type Complain,
  countField,
  describe,
  flagField,
  isArray,
  type Json,
  type JsonObject,
  latestWallMs,
  lsnField,
  objectField,
  readMap,
  textField,
} from './reading.ts';
import { isSlotName } from './slot-reports.ts';
import { mapToJson, optionalLsnToJson } from './writing.ts';

/** Each report is an array in this order. With field names, 1,000 reports would not fit beside the rest of the key. */
const fields = ['connected', 'since_ms', 'since_exact', 'invalid_at', 'growth', 'client_addr', 'application_name'];
/** It follows the others, and only if it is true. */
const stalledAt = fields.length;

/** The field `consumers` of a member key's `slotkeeper` object. Reports that cannot be read are left out. */
export function readConsumers(extras: JsonObject, complain: Complain): ReadonlyMap<string, ConsumerReport> {
  return readMap(objectField(extras, 'consumers', complain, 'slotkeeper'), 'slotkeeper.consumers', (value, slot, at) =>
    isSlotName(slot, complain, at) ? readReport(value, complain, at) : null,
  );
}

function readReport(value: Json, complain: Complain, place: string): ConsumerReport | null {
  const values = isArray(value) ? value : [];
  const object: Record<string, Json> = {};
  fields.forEach((name, at) => (object[name] = values[at] ?? null));
  const isConnected = flagField(object, 'connected', complain, place);
  const sinceWallMs = countField(object, 'since_ms', [0, latestWallMs], complain, place);
  if (isConnected === null || sinceWallMs === null) {
    complain(place, describe(value), `an array of ${fields.join(', ')}`);
    return null;
  }
  return {
    isConnected,
    sinceWallMs,
    isSinceExact: flagField(object, 'since_exact', complain, place) ?? false,
    invalidAt: lsnField(object, 'invalid_at', complain, place),
    growth: countField(object, 'growth', [0, Number.MAX_SAFE_INTEGER], complain, place) ?? 0,
    clientAddress: textField(object, 'client_addr', complain, place),
    applicationName: textField(object, 'application_name', complain, place),
    ...(values[stalledAt] === true ? { isStalled: true } : {}),
  };
}

export function consumersToJson(reports: ReadonlyMap<string, ConsumerReport>): JsonObject {
  return mapToJson(reports, (report) => [
    report.isConnected,
    report.sinceWallMs,
    report.isSinceExact,
    optionalLsnToJson(report.invalidAt),
    report.growth,
    report.clientAddress,
    report.applicationName,
    ...(report.isStalled === true ? [true] : []),
  ]);
}
