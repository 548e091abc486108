import { leaderName } from '../domain/cluster.ts';
import type { Reason } from '../domain/reason.ts';
import { decodingOf } from '../domain/server.ts';
import { majorOf, oldestMajor, versionText } from '../domain/version.ts';
import { freshLook } from './select.ts';
import type { View } from './view.ts';

/**
 * Why slotkeeper does nothing with this server: it is too old (S7), or it belongs to another cluster. Null = it does, or nothing
 * is known yet.
 */
export function refusalOf(view: View): Reason | null {
  const look = freshLook(view.local);
  if (look === null) {
    const identity = view.local.health.probe?.identity ?? null;
    return identity === null ? null : foreignBecause(view, identity.systemIdentifier);
  }
  if (majorOf(look.versionNum) < oldestMajor) {
    return { code: 'server_too_old', version: versionText(look.versionNum), oldest: oldestMajor };
  }
  return foreignBecause(view, look.systemIdentifier);
}

/** Why slotkeeper changes nothing on this server: one of the reasons above, or the server can hold no logical slots (S7). */
export function untouchableBecause(view: View): Reason | null {
  const look = freshLook(view.local);
  const refusal = refusalOf(view);
  if (refusal !== null || look === null || decodingOf(look) !== 'off') return refusal;
  return { code: 'wal_level', level: look.settings.walLevel };
}

/** Why data with that system identifier does not belong to this scope; null = it does, as far as is known. */
export function foreignBecause(view: View, identifier: string): Reason | null {
  const { keys } = view.consul;
  if (keys === null) return null;
  const scope = keys.initialize?.value ?? '';
  if (scope !== '' && scope !== identifier) {
    return { code: 'foreign_to_scope', identifier, scope };
  }
  const leader = leaderName(keys) ?? view.self.name;
  const leading = keys.members.get(leader)?.value?.extras?.systemIdentifier ?? null;
  if (leader !== view.self.name && leading !== null && leading !== identifier) {
    return { code: 'foreign_to_leader', identifier, leader, leading };
  }
  return null;
}
