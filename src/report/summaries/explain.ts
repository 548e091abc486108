import { listed } from '../../base/listed.ts';
import { configIn } from '../../cluster/config.ts';
import { currentStatus, seesNoKeys } from '../../cluster/members.ts';
import { isBesidePatroni } from '../../cluster/patroni-election.ts';
import { leaderName, type ClusterKeys, type SlotHistoryEntry } from '../../domain/cluster.ts';
import { isProved } from '../../domain/loss.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { possibleGaps, unknownSlots } from './unverified.ts';

function atLeastZero(bytes: bigint): bigint {
  return bytes < 0n ? 0n : bytes;
}

/** A template slot that is usable on a standby. */
export interface TemplateRow {
  readonly member: string;
  readonly database: string;
  readonly position: Lsn;
  /** How far it is behind the primary: WAL that it holds there; null = not known. */
  readonly lagBytes: bigint | null;
}

/** The template slots of every standby, by member and database. `own`: the present template slots of this member. */
export function templateRows(
  keys: ClusterKeys,
  own: { readonly member: string; readonly templates: ReadonlyMap<string, Lsn> } | null = null,
): readonly TemplateRow[] {
  const optime = currentStatus(keys)?.optime ?? null;
  const byMember = new Map<string, ReadonlyMap<string, Lsn>>();
  for (const [name, { value }] of keys.members) byMember.set(name, value?.extras?.templates ?? new Map<string, Lsn>());
  if (own !== null) byMember.set(own.member, own.templates);
  return [...byMember].sort(byName).flatMap(([member, templates]) =>
    [...templates].sort(byName).map(([database, position]): TemplateRow => ({
      member,
      database,
      position,
      lagBytes: optime === null ? null : atLeastZero(optime - position),
    })),
  );
}

function byName([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : 1;
}

/** What the gate does, in one sentence: who is waited for, who is not and why, or that nothing enforces it. */
export function describeGate(keys: ClusterKeys): string {
  const extras = currentStatus(keys)?.extras ?? null;
  if (extras === null) return `unknown: ${slotsUnknownBecause(keys) ?? 'the leader is not a slotkeeper agent'}`;
  const { gate } = extras;
  if (gate === null && isBesidePatroni(keys) && configIn(keys)?.patroniKeepsGate === true)
    return 'left to Patroni by manage_synchronized_standby_slots, which needs Patroni 5.0 or later';
  if (gate === null)
    return 'not enforced: failover_slots.standby_slot_names is not set, so consumers wait for no standby';
  if (gate.enforcedBy === null)
    return 'not enforced: the primary has neither synchronized_standby_slots (PostgreSQL 17) nor pg_failover_slots';
  const waits =
    gate.slots.length === 0 ? 'consumers wait for no standby' : `consumers wait for ${gate.slots.join(', ')}`;
  const leftOut = [...gate.leftOut].map(([slot, why]) => `${slot} (${why})`).join(', ');
  return `enforced by ${gate.enforcedBy}: ${waits}${leftOut === '' ? '' : `; left out: ${leftOut}`}`;
}

/** Why the state of the slots is not known, or is out of date; null = it is known. */
export function slotsUnknownBecause(keys: ClusterKeys | null): string | null {
  if (keys === null) return 'nothing has been read from Consul yet';
  if (seesNoKeys(keys)) return sentenceOf({ code: 'no_keys' });
  if (leaderName(keys) === null) return 'no member holds the leader key';
  if (currentStatus(keys) === null) return 'the leader has not published its slots yet';
  return null;
}

/** What a promotion did to the slots, in one sentence. */
export function describePromotion(entry: SlotHistoryEntry): string {
  const { slots, gaps, undone = [], unverified } = entry;
  const logical = slots.filter(({ type }) => type === 'logical');
  const ready = logical.filter(({ verdict }) => verdict.kind === 'ready').length;
  const unknown = unknownSlots({ undone, unverified }).size;
  const inDoubt = `${unknown} ${unknown === 1 ? 'slot' : 'slots'}`;
  const doubt = unknown === 0 ? '' : `; the consumers of ${inDoubt} may hold changes that the cluster lost`;
  const noGap = unknown + possibleGaps(entry).length === 0 ? 'no gap' : 'no known gap';
  const none = unknown + undone.length === 0 ? 'nothing lost' : noGap;
  const losses = [...Map.groupBy(gaps, (gap) => (isProved(gap) ? 'lost' : 'may have missed'))];
  const lost =
    gaps.length === 0 ? none : losses.map(([verb, group]) => `${slotNames(group)} ${verb} changes`).join('; ');
  const vain = undone.length === 0 ? '' : `; the consumers of ${slotNames(undone)} hold changes that the cluster lost`;
  const effects = `${lost}${vain}${doubt}`;
  // A slot that the new primary did not have at all has a gap, but no verdict.
  const count = new Set([...logical, ...gaps].map(({ slot }) => slot)).size;
  if (logical.length > 0) return `${readiness(ready, count)}; ${effects}`;
  // The server had no copies, or no agent saw the promotion.
  if (gaps.length + undone.length + unknown === 0) return 'No logical slot was affected';
  return effects.charAt(0).toUpperCase() + effects.slice(1);
}

function readiness(ready: number, count: number): string {
  if (count === 1) return ready === 1 ? 'The slot was ready' : 'The slot was not ready';
  if (ready === count) return `${count === 2 ? 'Both' : `All ${count}`} slots were ready`;
  return ready === 0 ? 'No slot was ready' : `${ready} of ${count} slots ${ready === 1 ? 'was' : 'were'} ready`;
}

/** A slot with several ranges is named once. */
function slotNames(ranges: readonly { readonly slot: string }[]): string {
  const names = [...new Set(ranges.map(({ slot }) => slot))];
  return `${names.length === 1 ? 'slot' : 'slots'} ${listed(names, 'and', 10)}`;
}
