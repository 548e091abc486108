// Which spelling of slot and service names a cluster uses. A rename would leave a standby's logical slots unprotected, or
// clients without their DNS name, so a cluster from version 0.1.0 keeps what it has.

import { leaderName, type ClusterKeys, type Status, type StatusExtras } from '../domain/cluster.ts';
import { formerServiceName, formerSlotName } from '../domain/former-names.ts';
import { serviceName } from '../domain/service.ts';
import { slotNameFromMemberName } from '../domain/slot.ts';

/** The name of a member's physical slot in this cluster. */
export function memberSlotIn(keys: ClusterKeys | null, member: string): string {
  const name = slotNameFromMemberName(member);
  const former = formerSlotName(member);
  if (keys === null || name === former) return name;
  // Patroni neither creates nor uses another spelling.
  const isPatroni = (other: string): boolean => keys.members.get(other)?.value?.extras === null;
  if (isPatroni(member) || isPatroni(leaderName(keys) ?? '')) return name;
  return isReported(keys, former) ? former : name;
}

function isReported({ status, members }: ClusterKeys, slot: string): boolean {
  if (status?.value?.retainSlots.includes(slot) === true || status?.value?.extras?.physical.has(slot) === true)
    return true;
  return [...members.values()].some(
    ({ value }) => value?.extras?.primarySlotName === slot || value?.extras?.physical.has(slot) === true,
  );
}

/** Whether the cluster's services keep their former names. `status`: the last one known. */
export function hasFormerServices(scope: string, status: Status | null): boolean {
  return isRespelled(scope) && status?.extras != null && status.extras.patroniServiceNames !== true;
}

/** What the next `status` records, so that `hasFormerServices` gives the same answer for it. */
export function serviceNamesReport(scope: string, last: Status | null): Pick<StatusExtras, 'patroniServiceNames'> {
  return isRespelled(scope) && !hasFormerServices(scope, last) ? { patroniServiceNames: true } : {};
}

/** The name of the database's service in this cluster. */
export function serviceNameIn(keys: ClusterKeys, scope: string): string {
  return hasFormerServices(scope, keys.status?.value ?? null) ? formerServiceName(scope) : serviceName(scope);
}

function isRespelled(scope: string): boolean {
  return serviceName(scope) !== formerServiceName(scope);
}
