import { setParameter } from '../../../domain/hints/site.ts';
import { backupSenders, neededSenders, raiseSenders } from '../../../manage/plan/wal-senders.ts';
import { type FailoverSetting, sharedLimits } from '../../../postgres/sql/failover-facts.ts';
import { configOf, followedSlots, freshLook } from '../../../turn/select.ts';
import { siteOf } from '../../../turn/site.ts';
import type { View } from '../../../turn/view.ts';
import type { Finding } from '../checkup.ts';
import { type ExaminedMember, forRejoin, warning } from './members.ts';
import { neededSlots } from './slots.ts';

interface Change {
  readonly name: FailoverSetting;
  readonly value: string | number;
  readonly needs: 'reload' | 'restart';
  readonly found: string;
}

/** Whether the primary has WAL senders left for a new standby. A standby's setting is at least that of its primary. */
export function senderFindings(view: View): readonly Finding[] {
  const own = freshLook(view.local)?.settings.maxWalSenders;
  const needed = neededSenders(view);
  if (own === undefined || own >= needed) return [];
  const found = `it is ${own}, but the primary needs ${needed} for its standbys, its connected consumers and a base backup`;
  const fix = raiseSenders(view, needed);
  return [{ member: view.self.name, subject: 'max_wal_senders', state: 'warning', found, fix }];
}

/** Settings that keep a member from being rewound, from following the next primary, or from serving the others. */
export function settingFindings(view: View, members: readonly ExaminedMember[]): readonly Finding[] {
  return members.flatMap((member) => {
    const findingOf = ({ name, value, needs, found }: Change): Finding =>
      warning(member.name, found, setParameter({ ...siteOf(view), member: member.name }, name, value, needs));
    return [
      ...rewindChanges(member).map(findingOf).map(forRejoin),
      ...[...standbyChanges(member), ...limitChanges(view, member, members)].map(findingOf),
    ];
  });
}

/** A candidate needs these too: they cannot be added after it has failed as the next primary. */
function rewindChanges({ facts, isPrimary, isCandidate }: ExaminedMember): readonly Change[] {
  if (facts === null || !(isPrimary || isCandidate)) return [];
  const { settings } = facts;
  const cannot = 'pg_rewind cannot rewind this server after a failover';
  const changes: Change[] = [];
  if (settings.wal_log_hints === 'off' && settings.data_checksums === 'off') {
    const found = `${cannot}: data checksums and wal_log_hints are both off`;
    changes.push({ name: 'wal_log_hints', value: 'on', needs: 'restart', found });
  }
  if (settings.full_page_writes === 'off')
    changes.push({
      name: 'full_page_writes',
      value: 'on',
      needs: 'reload',
      found: `${cannot}: full_page_writes is off`,
    });
  // Slots do not retain that WAL: they are already past the checkpoint. `max_wal_size` bounds the distance between checkpoints.
  if (settings.wal_keep_size === '0' && settings.restore_command === '') {
    const found =
      'pg_rewind needs the WAL from the last checkpoint before a failover, which a shutdown or crash recovery can remove: wal_keep_size is 0, and there is no restore_command';
    changes.push({ name: 'wal_keep_size', value: `${settings.max_wal_size ?? 1024}MB`, needs: 'reload', found });
  }
  return changes;
}

function standbyChanges({ facts }: ExaminedMember): readonly Change[] {
  const { hot_standby: hotStandby, recovery_target_timeline: timeline = 'latest' } = facts?.settings ?? {};
  const changes: Change[] = [];
  if (timeline !== 'latest') {
    const found = `as a standby, this server would not follow the next primary: recovery_target_timeline is ${timeline}`;
    changes.push({ name: 'recovery_target_timeline', value: 'latest', needs: 'restart', found });
  }
  if (hotStandby === 'off') {
    const found = 'as a standby, this server would accept no connections, so it would get no slots: hot_standby is off';
    changes.push({ name: 'hot_standby', value: 'on', needs: 'restart', found });
  }
  return changes;
}

function limitChanges(view: View, member: ExaminedMember, members: readonly ExaminedMember[]): readonly Change[] {
  const logical = followedSlots(view)?.length ?? 0;
  const declared = [...(configOf(view)?.slots ?? [])].flatMap(([name, { type }]) => (type === 'physical' ? name : []));
  const needed = neededSlots(view, members);
  const physical = new Set([...needed.values(), ...declared, ...member.physicalSlots]);
  physical.delete(needed.get(member.name) ?? '');
  // Every member gets the same number of senders, because a standby needs as many as its primary.
  const asPrimary: Partial<Record<FailoverSetting, number>> = {
    max_wal_senders: members.length - 1 + logical + backupSenders,
    max_replication_slots: member.isCandidate ? physical.size + logical : 0,
  };
  const valueOf = ({ facts }: ExaminedMember, name: FailoverSetting): number => Number(facts?.settings[name] ?? NaN);
  return [...sharedLimits, 'max_replication_slots' as const].flatMap((name): readonly Change[] => {
    const own = valueOf(member, name);
    const least = asPrimary[name] ?? 0;
    const [highest] = members
      .filter((other) => name !== 'max_replication_slots' && other.isCandidate && valueOf(other, name) > own)
      .sort((a, b) => valueOf(b, name) - valueOf(a, name));
    if (highest !== undefined && valueOf(highest, name) >= least) {
      const value = valueOf(highest, name);
      const found = `this server could not be a standby of ${highest.name}: ${name} is ${own} here and ${value} there (raise it on standbys first)`;
      return [{ name, value, needs: 'restart', found }];
    }
    if (!(own < least)) return [];
    const found = `${name} is ${own}, but the next primary needs ${least} for its standbys, consumers and a base backup (raise it on standbys first)`;
    return [{ name, value: least, needs: 'restart', found }];
  });
}
