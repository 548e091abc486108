import type { Member, MemberExtras, MemberRole } from '../../domain/cluster.ts';
import { noTags, type Tags } from '../../domain/config.ts';
import { stamped } from '../../domain/stored-format.ts';
import { tagsFrom } from '../../domain/tags.ts';
import { splitLegacyUrl, withoutCredentials } from './connection-url.ts';
import { consumersToJson, readConsumers } from './consumers.ts';
import { formerPrimaryToJson, readFormerPrimary } from './former-primary.ts';
import { bidToJson, candidacyToJson, readBid, readCandidacy } from './lead.ts';
import { readWitness } from './lease-key.ts';
import { packedText, unpacked } from './packed.ts';
import { pendingRestartToJson, readPendingRestart } from './pending-restart.ts';
import { progressToJson, readProgress } from './progress-fields.ts';
import {
  arrayField,
  type Complain,
  countField,
  describe,
  fieldOf,
  flagField,
  isObject,
  type Json,
  type JsonObject,
  lsnField,
  objectField,
  parseJson,
  readLsn,
  readMap,
  textField,
  timelineField,
} from './reading.ts';
import { readReplicationExtras, replicationExtrasToJson } from './replication.ts';
import { readScheduledRestart, scheduledRestartToJson } from './restart.ts';
import { evidenceToJson, readEvidence } from './server-evidence.ts';
import { physicalReportToJson, readPhysicalReport, readSlotVerdict, slotVerdictToJson } from './slot-reports.ts';
import { lsnToJson, mapToJson, optionalLsnToJson, withoutNulls } from './writing.ts';

const roles: Readonly<Record<string, MemberRole>> = {
  primary: 'primary',
  // Patroni before 4.
  master: 'primary',
  // Patroni's word from the moment of the promotion until the server is seen to write.
  promoted: 'primary',
  replica: 'replica',
  standby_leader: 'standby_leader',
  uninitialized: 'uninitialized',
  demoted: 'demoted',
};

const allowed = 'an object with conn_url, api_url, state and role';

/**
 * The key `members/<name>`, written by slotkeeper or by any Patroni from 2 to 4. Unknown fields are ignored; a field
 * that cannot be read is null. An unreadable `role` is `uninitialized`: no member follows such a member, or relies on
 * it.
 */
export function decodeMember(raw: string, complain: Complain): Member | null {
  if (/^postgres(ql)?:\/\//.test(raw)) return memberFromUrl(raw, complain);
  const value = unpacked(parseJson(raw, complain, allowed), complain);
  if (value === undefined) return null;
  if (!isObject(value)) {
    complain('', describe(value), allowed);
    return null;
  }
  const slots = objectField(value, 'slots', complain);
  const lastSlots = objectField(value, 'last_slots', complain);
  const verdictsIn = (object: JsonObject | null, field: string): Member['slots'] =>
    readMap(object, field, (verdict, name, place) => readSlotVerdict(verdict, name, complain, place));
  const extras = objectField(value, 'slotkeeper', complain);
  const proxyUrl = withoutCredentials(textField(value, 'proxy_url', complain) ?? '');
  return {
    connUrl: readConnUrl(textField(value, 'conn_url', complain), complain),
    ...(proxyUrl === null ? {} : { proxyUrl }),
    apiUrl: textField(value, 'api_url', complain),
    state: textField(value, 'state', complain) ?? 'unknown',
    role: readRole(fieldOf(value, 'role'), complain),
    ...(fieldOf(value, 'role') === 'promoted' ? { isPromoting: true } : {}),
    version: textField(value, 'version', complain),
    xlogLocation: lsnField(value, 'xlog_location', complain),
    receiveLsn: lsnField(value, 'receive_lsn', complain),
    replayLsn: lsnField(value, 'replay_lsn', complain),
    replicationState: textField(value, 'replication_state', complain),
    timeline: timelineField(value, 'timeline', complain),
    site: textField(value, 'site', complain),
    tags: readTags(objectField(value, 'tags', complain)),
    pendingRestart: flagField(value, 'pending_restart', complain) ?? false,
    pendingRestartReason: readPendingRestart(objectField(value, 'pending_restart_reason', complain), complain),
    scheduledRestart: readScheduledRestart(objectField(value, 'scheduled_restart', complain), complain),
    pause: flagField(value, 'pause', complain) ?? false,
    slots: verdictsIn(slots, 'slots'),
    ...(lastSlots === null ? {} : { lastSlots: verdictsIn(lastSlots, 'last_slots') }),
    extras: extras === null ? null : readExtras(extras, complain),
  };
}

/**
 * A member key in a newer format. Patroni's fields keep their meaning, so replication from and to that member continues.
 * Its own part is empty rather than null, which would make it a Patroni.
 */
export function decodeNewerMember(raw: string, complain: Complain): Member | null {
  const member = decodeMember(raw, complain);
  if (member?.connUrl == null) return null;
  const extras = readExtras({ agent_version: member.extras?.agentVersion ?? null }, complain);
  return { ...member, slots: new Map(), ...(member.lastSlots === undefined ? {} : { lastSlots: new Map() }), extras };
}

export function encodeMember(member: Member): string {
  const document = {
    ...withoutNulls({
      conn_url: member.connUrl,
      proxy_url: member.proxyUrl ?? null,
      api_url: member.apiUrl,
      state: member.state,
      role: member.isPromoting === true ? 'promoted' : member.role,
      version: member.version,
      xlog_location: optionalLsnToJson(member.xlogLocation),
      replay_lsn: optionalLsnToJson(member.replayLsn),
      receive_lsn: optionalLsnToJson(member.receiveLsn),
      replication_state: member.replicationState,
      timeline: member.timeline,
      site: member.site,
    }),
    ...tagsToJson(member.tags),
    ...(member.pendingRestart ? { pending_restart: true } : {}),
    ...(member.pendingRestartReason.size === 0
      ? {}
      : { pending_restart_reason: pendingRestartToJson(member.pendingRestartReason) }),
    ...(member.scheduledRestart === null ? {} : { scheduled_restart: scheduledRestartToJson(member.scheduledRestart) }),
    ...(member.pause ? { pause: true } : {}),
    slots: mapToJson(member.slots, slotVerdictToJson),
    ...(member.lastSlots === undefined ? {} : { last_slots: mapToJson(member.lastSlots, slotVerdictToJson) }),
    ...(member.extras === null ? {} : { slotkeeper: stamped('member', extrasToJson(member.extras)) }),
  };
  return packedText(document, ['slots', 'last_slots']);
}

function memberFromUrl(url: string, complain: Complain): Member {
  const { connUrl, apiUrl } = splitLegacyUrl(url);
  return {
    connUrl: readConnUrl(connUrl ?? url, complain),
    apiUrl,
    state: 'unknown',
    role: 'uninitialized',
    version: null,
    xlogLocation: null,
    receiveLsn: null,
    replayLsn: null,
    replicationState: null,
    timeline: null,
    site: null,
    tags: noTags,
    pendingRestart: false,
    pendingRestartReason: new Map(),
    scheduledRestart: null,
    pause: false,
    slots: new Map(),
    extras: null,
  };
}

function readConnUrl(url: string | null, complain: Complain): string | null {
  if (url === null) return null;
  const clean = withoutCredentials(url);
  // The text itself is not shown: what made it unreadable may be a password.
  if (clean === null) complain('conn_url', 'not a connection URL', 'postgres://host:port/database');
  return clean;
}

function readRole(value: Json | undefined, complain: Complain): MemberRole {
  const role = typeof value === 'string' && Object.hasOwn(roles, value) ? roles[value] : undefined;
  if (role === undefined) complain('role', describe(value), `one of ${Object.keys(roles).join(', ')}`);
  return role ?? 'uninitialized';
}

function readTags(object: JsonObject | null): Tags {
  if (object === null) return noTags;
  // Copying the tags by assignment later must not set a prototype.
  return tagsFrom(Object.fromEntries(Object.entries(object).filter(([name]) => name !== '__proto__')));
}

/** `raw` unchanged. The tags that slotkeeper understands are added if their values do not follow from `raw`. */
function tagsToJson(tags: Tags): JsonObject {
  const meant = tagsFrom(tags.raw);
  const all = {
    ...(tags.raw as JsonObject),
    ...(tags.nofailover === meant.nofailover ? {} : { nofailover: tags.nofailover }),
    ...(tags.nostream === meant.nostream ? {} : { nostream: tags.nostream }),
    ...(tags.replicatefrom === meant.replicatefrom ? {} : { replicatefrom: tags.replicatefrom }),
  };
  return Object.keys(all).length === 0 ? {} : { tags: all };
}

function readExtras(object: JsonObject, complain: Complain): MemberExtras {
  const place = 'slotkeeper';
  const formerPrimary = readFormerPrimary(objectField(object, 'former_primary', complain, place), complain);
  const readsStatusFormat = countField(object, 'reads_status_format', [1, Number.MAX_SAFE_INTEGER], complain, place);
  const leaseConsent = countField(object, 'lease_consent', [0, Number.MAX_SAFE_INTEGER], complain, place);
  const witness = readWitness(objectField(object, 'witness', complain, place), complain, `${place}.witness`);
  const rollCall = countField(object, 'roll_call', [0, Number.MAX_SAFE_INTEGER], complain, place);
  const consumers = readConsumers(object, complain);
  const progress = readProgress(objectField(object, 'progress', complain, place), complain, `${place}.progress`);
  const readyTableSyncs = readStrings(object, 'ready_table_syncs', complain);
  return {
    agentVersion: textField(object, 'agent_version', complain, place) ?? 'unknown',
    serverVersionNum: countField(object, 'server_version_num', [0, 9_999_999], complain, place),
    systemIdentifier: textField(object, 'system_identifier', complain, place),
    upstream: textField(object, 'upstream', complain, place),
    primarySlotName: textField(object, 'primary_slot_name', complain, place),
    receivesSinceMs: countField(object, 'receives_since_ms', [0, Number.MAX_SAFE_INTEGER], complain, place),
    physical: readMap(objectField(object, 'physical', complain, place), `${place}.physical`, (report, name, at) =>
      readPhysicalReport(report, name, complain, at),
    ),
    needsFeedback: flagField(object, 'needs_feedback', complain, place) ?? false,
    hotStandbyFeedback: flagField(object, 'hot_standby_feedback', complain, place) ?? false,
    templates: readMap(objectField(object, 'templates', complain, place), `${place}.templates`, (lsn, _name, at) =>
      readLsn(lsn, complain, at),
    ),
    ...(readyTableSyncs.length === 0 ? {} : { readyTableSyncs }),
    wantsSnapshot: flagField(object, 'wants_snapshot', complain, place) ?? false,
    bid: readBid(objectField(object, 'bid', complain, place), complain),
    candidacy: readCandidacy(objectField(object, 'candidacy', complain, place), complain),
    handoverWaits: textField(object, 'handover_waits', complain, place),
    ...(rollCall === null ? {} : { rollCall }),
    ...(leaseConsent === null ? {} : { leaseConsent }),
    ...(witness === null ? {} : { witness }),
    ...(flagField(object, 'observes', complain, place) === true ? { observes: true } : {}),
    ...(flagField(object, 'reads_slot_keys', complain, place) === true ? { readsSlotKeys: true } : {}),
    ...(readsStatusFormat === null ? {} : { readsStatusFormat }),
    ...(formerPrimary === null ? {} : { formerPrimary }),
    ...readReplicationExtras(object, complain),
    ...readEvidence(object, complain),
    ...(consumers.size === 0 ? {} : { consumers }),
    ...(progress === null ? {} : { progress }),
    problems: readStrings(object, 'problems', complain),
  };
}

function readStrings(object: JsonObject, field: string, complain: Complain): readonly string[] {
  return (arrayField(object, field, complain, 'slotkeeper') ?? []).filter((item, index): item is string => {
    if (typeof item === 'string') return true;
    complain(`slotkeeper.${field}[${index}]`, describe(item), 'a string');
    return false;
  });
}

function extrasToJson(extras: MemberExtras): JsonObject {
  return withoutNulls({
    agent_version: extras.agentVersion,
    server_version_num: extras.serverVersionNum,
    system_identifier: extras.systemIdentifier,
    upstream: extras.upstream,
    primary_slot_name: extras.primarySlotName,
    receives_since_ms: extras.receivesSinceMs,
    physical: mapToJson(extras.physical, physicalReportToJson),
    needs_feedback: extras.needsFeedback,
    hot_standby_feedback: extras.hotStandbyFeedback,
    templates: mapToJson(extras.templates, lsnToJson),
    ready_table_syncs: extras.readyTableSyncs ?? null,
    wants_snapshot: extras.wantsSnapshot,
    bid: extras.bid === null ? null : bidToJson(extras.bid),
    candidacy: extras.candidacy === null ? null : candidacyToJson(extras.candidacy),
    handover_waits: extras.handoverWaits,
    roll_call: extras.rollCall ?? null,
    lease_consent: extras.leaseConsent ?? null,
    witness: extras.witness === undefined ? null : { session: extras.witness.session, term: extras.witness.term },
    observes: extras.observes ?? null,
    reads_slot_keys: extras.readsSlotKeys ?? null,
    reads_status_format: extras.readsStatusFormat ?? null,
    former_primary: extras.formerPrimary === undefined ? null : formerPrimaryToJson(extras.formerPrimary),
    ...replicationExtrasToJson(extras),
    ...evidenceToJson(extras),
    consumers: extras.consumers === undefined ? null : consumersToJson(extras.consumers),
    progress: extras.progress === undefined ? null : progressToJson(extras.progress),
    problems: extras.problems,
  });
}
