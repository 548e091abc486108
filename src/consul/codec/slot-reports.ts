import type { PhysicalSlotReport } from '../../domain/cluster.ts';
import { conclusiveOutcomes, type LastDrill } from '../../domain/last-drill.ts';
import { codeOf, commandOf, sentenceOf } from '../../domain/reason.ts';
import { slotNamePattern, type Method, type SlotVerdict, type Verdict, type VerdictKind } from '../../domain/slot.ts';
import {
  countField,
  describe,
  fieldOf,
  flagField,
  isObject,
  lsnField,
  objectField,
  textField,
  xidField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { optionalLsnToJson, withoutNulls } from './writing.ts';

const verdictKinds: readonly VerdictKind[] = ['ready', 'not_ready', 'lost', 'orphan', 'ahead', 'unprotected'];
const methods: readonly Method[] = ['file_copy', 'template', 'native'];

/** Whether PostgreSQL could have a slot of this name; complains when not. */
export function isSlotName(name: string, complain: Complain, place: string): boolean {
  if (slotNamePattern.test(name)) return true;
  complain(place, `named ${describe(name)}`, 'a slot name of 1 to 63 lower-case letters, digits and underscores');
  return false;
}

/** A physical slot as `members/<name>` and `status` have it: `{restart_lsn, xmin, catalog_xmin, active, invalidation?}`. */
export function readPhysicalReport(
  value: Json,
  name: string,
  complain: Complain,
  place: string,
): PhysicalSlotReport | null {
  if (!isSlotName(name, complain, place)) return null;
  if (!isObject(value)) {
    complain(place, describe(value), 'an object');
    return null;
  }
  const invalidation = textField(value, 'invalidation', complain, place);
  return {
    ...(invalidation === null ? {} : { invalidation }),
    restartLsn: lsnField(value, 'restart_lsn', complain, place),
    xmin: xidField(value, 'xmin', complain, place),
    catalogXmin: xidField(value, 'catalog_xmin', complain, place),
    active: flagField(value, 'active', complain, place) ?? false,
  };
}

export function physicalReportToJson(report: PhysicalSlotReport): JsonObject {
  return withoutNulls({
    restart_lsn: optionalLsnToJson(report.restartLsn),
    xmin: report.xmin,
    catalog_xmin: report.catalogXmin,
    active: report.active,
    invalidation: report.invalidation ?? null,
  });
}

/** A verdict: `{verdict, code?, reason?, command?, position?, type, method?, drill?}`. The slot's name is beside it, where the verdict is kept. */
export function readSlotVerdict(
  value: Json | undefined,
  slot: string,
  complain: Complain,
  place: string,
): SlotVerdict | null {
  if (!isSlotName(slot, complain, place)) return null;
  if (!isObject(value)) {
    complain(place, describe(value), 'an object');
    return null;
  }
  const verdict = readVerdict(value, complain, place);
  const type = fieldOf(value, 'type');
  if (type !== 'logical' && type !== 'physical') {
    complain(`${place}.type`, describe(type), '"logical" or "physical"');
    return null;
  }
  if (verdict === null) return null;
  const method = readMethod(value, complain, place);
  const position = lsnField(value, 'position', complain, place);
  const drill = readDrill(objectField(value, 'drill', complain, place), complain, `${place}.drill`);
  const found: SlotVerdict =
    method === null ? { slot, type, verdict, position } : { slot, type, verdict, position, method };
  return drill === null ? found : { ...found, drill };
}

/** The last time that a `Date` can hold. */
const lastWallMs = 8.64e15;

function readDrill(object: JsonObject | null, complain: Complain, place: string): LastDrill | null {
  if (object === null) return null;
  const outcome = conclusiveOutcomes.find((known) => known === fieldOf(object, 'outcome'));
  const atWallMs = countField(object, 'at_ms', [0, lastWallMs], complain, place);
  const transactions = countField(object, 'transactions', [0, Number.MAX_SAFE_INTEGER], complain, place);
  if (outcome !== undefined && atWallMs !== null && transactions !== null) return { outcome, atWallMs, transactions };
  complain(place, 'incomplete', `an object with at_ms, transactions and outcome (${conclusiveOutcomes.join(', ')})`);
  return null;
}

function readMethod(object: JsonObject, complain: Complain, place: string): Method | null {
  const found = fieldOf(object, 'method');
  const method = methods.find((known) => known === found) ?? null;
  if (found !== undefined && method === null) {
    complain(`${place}.method`, describe(found), `one of ${methods.join(', ')}`);
  }
  return method;
}

function readVerdict(object: JsonObject, complain: Complain, place: string): Verdict | null {
  const found = fieldOf(object, 'verdict');
  const kind = verdictKinds.find((known) => known === found);
  if (kind === undefined) {
    complain(`${place}.verdict`, describe(found), `one of ${verdictKinds.join(', ')}`);
    return null;
  }
  if (kind === 'ready') return { kind };
  const text = textField(object, 'reason', complain, place) ?? '';
  const command = textField(object, 'command', complain, place);
  const as = textField(object, 'code', complain, place);
  return { kind, reason: { code: 'told', as, text, ...(command === null ? {} : { command }) } };
}

export function slotVerdictToJson({ verdict, position, type, method, drill }: SlotVerdict): JsonObject {
  return withoutNulls({
    verdict: verdict.kind,
    code: verdict.kind === 'ready' ? null : codeOf(verdict.reason),
    reason: verdict.kind === 'ready' ? null : sentenceOf(verdict.reason),
    command: verdict.kind === 'ready' ? null : commandOf(verdict.reason),
    position: optionalLsnToJson(position),
    type,
    method: method ?? null,
    drill:
      drill === undefined ? null : { outcome: drill.outcome, at_ms: drill.atWallMs, transactions: drill.transactions },
  });
}
