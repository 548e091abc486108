// With `ha: observe`, an operator repoints the standbys and rejoins the former primary.

import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { Advice } from '../domain/hints/hint.ts';
import { anySite } from '../domain/hints/site.ts';
import { hints } from '../domain/runbook/problems.ts';
import { addressOf } from './members.ts';
import { isBesidePatroni } from './patroni-election.ts';

/** Whether this member led before the present leader, and its server is down. It may still have a primary's data. */
export function isStoppedFormerPrimary(keys: ClusterKeys, name: string): boolean {
  const [leader, member] = [leaderName(keys), keys.members.get(name)?.value];
  if (leader === null || leader === name || member?.extras?.observes !== true || isBesidePatroni(keys)) return false;
  const isDown = member.state !== 'running' && member.role !== 'replica';
  return isDown && keys.leaderHistory?.value?.some((tenure) => tenure.leader === name) === true;
}

/** Null = the standby's upstream is no stopped former primary. */
export function repointHint(keys: ClusterKeys, member: string, upstream: string | null): Advice | null {
  const leader = keys.members.get(leaderName(keys) ?? '');
  const address = leader === undefined ? null : addressOf(leader);
  if (address === null || upstream === null || !isStoppedFormerPrimary(keys, upstream)) return null;
  return hints.no_stream.formerPrimary({ ...anySite, member }, address.host, address.port);
}
