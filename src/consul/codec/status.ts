import type { LostSlot, Status, StatusExtras } from '../../domain/cluster.ts';
import type { Lsn } from '../../domain/lsn.ts';
import type { RemoteReport } from '../../domain/remote-slots.ts';
import { compactReportsToJson, readCompactReports, readReports, reportsToJson } from './logical-reports.ts';
import { packedText, unpacked } from './packed.ts';
import {
  arrayField,
  countField,
  describe,
  fieldOf,
  flagField,
  isObject,
  lsnField,
  objectField,
  parseJson,
  readLsn,
  readMap,
  textField,
  timelineField,
  xidField,
  type Complain,
  type Json,
  type JsonObject,
} from './reading.ts';
import { consumerLoginToJson, readConsumerLogins } from './consumer-logins.ts';
import { gateReportToJson, readGateReport } from './gate-report.ts';
import { readRetiring, retiringToJson } from './slot-drops.ts';
import { isSlotName, physicalReportToJson, readPhysicalReport } from './slot-reports.ts';
import { readTableSync, tableSyncToJson } from './table-syncs.ts';
import { lsnToJson, mapToJson, withoutNulls } from './writing.ts';

const allowed = 'an object with optime and slots, or a position in bytes';

/**
 * The key `status` in Patroni's form, `{"optime": n, "slots": {name: n}, "retain_slots": [name], "current_site": …}`, or its old form, the
 * bare position; slotkeeper's part is the field `slotkeeper`. Entries that cannot be read are left out.
 */
export function decodeStatus(raw: string, complain: Complain): Status | null {
  const value = unpacked(parseJson(raw, complain, allowed), complain);
  if (value === undefined) return null;
  if (typeof value === 'number') {
    const optime = readLsn(value, complain, '');
    return optime === null ? null : { optime, slots: new Map(), retainSlots: [], extras: null };
  }
  if (!isObject(value)) {
    complain('', describe(value), allowed);
    return null;
  }
  const optime = readLsn(fieldOf(value, 'optime'), complain, 'optime');
  if (optime === null) return null;
  const extras = objectField(value, 'slotkeeper', complain);
  const currentSite = textField(value, 'current_site', complain);
  return {
    optime,
    slots: readPositions(unwrapped(value, 'slots', complain), complain),
    retainSlots: readNames(unwrapped(value, 'retain_slots', complain), 'retain_slots', complain),
    ...(currentSite === null ? {} : { currentSite }),
    extras: extras === null ? null : readExtras(extras, complain),
  };
}

export function encodeStatus(status: Status): string {
  const document = {
    optime: lsnToJson(status.optime),
    slots: mapToJson(status.slots, lsnToJson),
    retain_slots: status.retainSlots,
    ...(status.currentSite === undefined ? {} : { current_site: status.currentSite }),
    ...(status.extras === null ? {} : { slotkeeper: extrasToJson(status.extras) }),
  };
  // All of our part or nothing: an older agent would drop the copies of slots that it does not find there.
  return packedText(document, ['slotkeeper']);
}

/** The legacy key `optime/leader`: the bare position in digits. */
export function decodeOptime(raw: string, complain: Complain): Lsn | null {
  return readLsn(raw.trim(), complain, '');
}

export function encodeOptime(optime: Lsn): string {
  return String(lsnToJson(optime));
}

/** Patroni also accepts `slots` and `retain_slots` as JSON inside a text: so they are kept in Kubernetes annotations. */
function unwrapped(object: JsonObject, name: string, complain: Complain): JsonObject {
  const value = fieldOf(object, name);
  if (typeof value !== 'string') return object;
  const inner = parseJson(
    value,
    (place, found, what) => complain(name + place, found, what),
    'a string that contains JSON',
  );
  return inner === undefined ? {} : { [name]: inner };
}

function readPositions(object: JsonObject, complain: Complain): ReadonlyMap<string, Lsn> {
  return readMap(objectField(object, 'slots', complain), 'slots', (value, name, place) =>
    isSlotName(name, complain, place) ? readLsn(value, complain, place) : null,
  );
}

function readNames(object: JsonObject, field: string, complain: Complain): readonly string[] {
  return (arrayField(object, field, complain) ?? []).filter((name, index): name is string => {
    const place = `${field}[${index}]`;
    if (typeof name === 'string') return isSlotName(name, complain, place);
    complain(place, describe(name), 'a slot name');
    return false;
  });
}

function readExtras(object: JsonObject, complain: Complain): StatusExtras | null {
  const place = 'slotkeeper';
  const timeline = timelineField(object, 'timeline', complain, place);
  const term = indexField(object, 'term', complain);
  const isCompact = fieldOf(object, 'format_version') === 2;
  const membersIndex = indexField(object, isCompact ? 'proven_index' : 'members_index', complain);
  // These three tell whether the rest is newer than other keys. Without them it is of no use.
  if (timeline === null || term === null || membersIndex === null) {
    complain(place, 'incomplete', 'an object with timeline, term and members_index');
    return null;
  }
  const reports = isCompact ? readCompactReports(object, complain) : readReports(object, complain);
  if (reports === null) return null;
  const { logical, madeForKeys = [] } = reports;
  const section = (name: string): JsonObject | null => objectField(object, name, complain, place);
  const gate = section('gate');
  const remote = section('remote');
  const otherSite = section('other_site');
  const walSegmentBytes = countField(object, 'wal_segment_bytes', [1, 2 ** 30], complain, place);
  const until = lsnField(object, 'reserve_until', complain, place);
  const bytes = lsnField(object, 'reserve_bytes', complain, place);
  const successors = readSuccessors(object, complain);
  const skipped = readSkipped(object, complain);
  const declared = readNames(object, 'declared', complain);
  const consumerLogins = readConsumerLogins(object, complain);
  const retiring = readMap(section('retiring'), `${place}.retiring`, (value, name, at) =>
    readRetiring(value, name, complain, at),
  );
  const tableSyncs = readMap(section('table_syncs'), `${place}.table_syncs`, (value, name, at) =>
    readTableSync(value, name, complain, at),
  );
  return {
    term,
    timeline,
    membersIndex,
    logical,
    ...(isCompact ? { isCompact } : {}),
    physical: readMap(section('physical'), `${place}.physical`, (value, name, at) =>
      readPhysicalReport(value, name, complain, at),
    ),
    lost: readMap(section('lost'), `${place}.lost`, (value, name, at) => readLost(value, name, complain, at)),
    unprotected: readMap(section('unprotected'), `${place}.unprotected`, (value, name, at) =>
      isSlotName(name, complain, at) ? readLsn(value, complain, at) : null,
    ),
    ...(tableSyncs.size === 0 ? {} : { tableSyncs }),
    templateLsn: lsnField(object, 'template_lsn', complain, place),
    ceiling: lsnField(object, 'ceiling', complain, place),
    ...(successors.length === 0 ? {} : { successors }),
    ...(skipped.length === 0 ? {} : { skipped }),
    ...(until === null || bytes === null ? {} : { walReserve: { until, bytes } }),
    gate: gate === null ? null : readGateReport(gate, complain, `${place}.gate`),
    ...(remote === null ? {} : { remote: readRemote(remote, complain, `${place}.remote`) }),
    ...(flagField(object, 'patroni_service_names', complain, place) === true ? { patroniServiceNames: true } : {}),
    ...(otherSite === null ? {} : { otherSite: readRemote(otherSite, complain, `${place}.other_site`) }),
    ...(walSegmentBytes === null ? {} : { walSegmentBytes }),
    ...(declared.length === 0 ? {} : { declared }),
    ...(madeForKeys.length === 0 ? {} : { madeForKeys }),
    ...(retiring.size === 0 ? {} : { retiring }),
    ...(consumerLogins.length === 0 ? {} : { consumerLogins }),
  };
}

function readSuccessors(object: JsonObject, complain: Complain): NonNullable<StatusExtras['successors']> {
  return (arrayField(object, 'successors', complain) ?? []).flatMap((value, index) => {
    const place = `slotkeeper.successors[${index}]`;
    const member = isObject(value) ? textField(value, 'member', complain, place) : null;
    const beyond = isObject(value) ? lsnField(value, 'beyond', complain, place) : null;
    if (member !== null && beyond !== null) return [{ member, beyond }];
    complain(place, describe(value), 'an object with member and beyond');
    return [];
  });
}

function readSkipped(object: JsonObject, complain: Complain): NonNullable<StatusExtras['skipped']> {
  return (arrayField(object, 'wal_skips', complain) ?? []).flatMap((value, index) => {
    const place = `slotkeeper.wal_skips[${index}]`;
    const [from, to] = ['from', 'to'].map((name) => (isObject(value) ? lsnField(value, name, complain, place) : null));
    if (from != null && to != null) return [{ from, to }];
    complain(place, describe(value), 'an object with from and to');
    return [];
  });
}

function indexField(object: JsonObject, name: string, complain: Complain): number | null {
  return countField(object, name, [0, Number.MAX_SAFE_INTEGER], complain, 'slotkeeper');
}

function readLost(value: Json, name: string, complain: Complain, place: string): LostSlot | null {
  if (!isSlotName(name, complain, place)) return null;
  if (!isObject(value)) {
    complain(place, describe(value), 'an object');
    return null;
  }
  const from = lsnField(value, 'from', complain, place);
  if (from === null) {
    complain(place, 'incomplete', 'an object with from');
    return null;
  }
  return {
    from,
    why: textField(value, 'why', complain, place) ?? '',
    atWallMs: countField(value, 'at_ms', [0, Number.MAX_SAFE_INTEGER], complain, place) ?? 0,
    ...(flagField(value, 'unprotected', complain, place) === true ? { wasUnprotected: true } : {}),
  };
}

function readRemote(object: JsonObject, complain: Complain, place: string): RemoteReport {
  return {
    end: lsnField(object, 'end', complain, place) ?? 0n,
    atWallMs: countField(object, 'at_ms', [0, Number.MAX_SAFE_INTEGER], complain, place) ?? 0,
    timeline: timelineField(object, 'timeline', complain, place),
    catalogXmin: xidField(object, 'catalog_xmin', complain, place),
    isDemoted: flagField(object, 'demoted', complain, place) ?? false,
  };
}

function remoteToJson({ end, atWallMs, timeline, catalogXmin, isDemoted }: RemoteReport): JsonObject {
  return withoutNulls({
    end: lsnToJson(end),
    at_ms: atWallMs,
    timeline,
    catalog_xmin: catalogXmin,
    demoted: isDemoted,
  });
}

function extrasToJson(extras: StatusExtras): JsonObject {
  return {
    format_version: extras.isCompact === true ? 2 : 1,
    term: extras.term,
    timeline: extras.timeline,
    // Release 0.1.0 checks no version. Without `members_index` it ignores this whole object, instead of finding no slots in it.
    ...(extras.isCompact === true
      ? { proven_index: extras.membersIndex, ...compactReportsToJson(extras) }
      : { members_index: extras.membersIndex, ...reportsToJson(extras) }),
    physical: mapToJson(extras.physical, physicalReportToJson),
    lost: mapToJson(extras.lost, (slot) => ({
      from: lsnToJson(slot.from),
      why: slot.why,
      at_ms: slot.atWallMs,
      ...(slot.wasUnprotected === true ? { unprotected: true } : {}),
    })),
    ...(extras.unprotected.size === 0 ? {} : { unprotected: mapToJson(extras.unprotected, lsnToJson) }),
    ...(extras.tableSyncs === undefined ? {} : { table_syncs: mapToJson(extras.tableSyncs, tableSyncToJson) }),
    ...(extras.templateLsn === null ? {} : { template_lsn: lsnToJson(extras.templateLsn) }),
    ...(extras.ceiling === null ? {} : { ceiling: lsnToJson(extras.ceiling) }),
    ...(extras.successors === undefined
      ? {}
      : { successors: extras.successors.map(({ member, beyond }) => ({ member, beyond: lsnToJson(beyond) })) }),
    ...(extras.skipped === undefined
      ? {}
      : { wal_skips: extras.skipped.map(({ from, to }) => ({ from: lsnToJson(from), to: lsnToJson(to) })) }),
    ...(extras.walReserve === undefined
      ? {}
      : { reserve_until: lsnToJson(extras.walReserve.until), reserve_bytes: lsnToJson(extras.walReserve.bytes) }),
    ...(extras.gate === null ? {} : { gate: gateReportToJson(extras.gate) }),
    ...(extras.remote === undefined ? {} : { remote: remoteToJson(extras.remote) }),
    ...(extras.patroniServiceNames === true ? { patroni_service_names: true } : {}),
    ...(extras.otherSite === undefined ? {} : { other_site: remoteToJson(extras.otherSite) }),
    ...(extras.walSegmentBytes === undefined ? {} : { wal_segment_bytes: extras.walSegmentBytes }),
    ...(extras.declared === undefined ? {} : { declared: extras.declared }),
    ...(extras.retiring === undefined ? {} : { retiring: mapToJson(extras.retiring, retiringToJson) }),
    ...(extras.consumerLogins === undefined ? {} : { consumer_logins: extras.consumerLogins.map(consumerLoginToJson) }),
  };
}
