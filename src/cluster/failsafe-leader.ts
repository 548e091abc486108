import { type ClusterKeys, leaderName } from '../domain/cluster.ts';
import type { MemberAddress } from '../domain/lead.ts';

export interface FailsafeLeader extends MemberAddress {
  readonly apiUrl: string;
}

/** The primary that has lost its keys but continues in failsafe mode, by the reports of the members that it calls; null = none. */
export function failsafeLeaderIn(keys: ClusterKeys): FailsafeLeader | null {
  if (leaderName(keys) !== null) return null;
  const reports = [...keys.members.values()].flatMap(({ session, value }) =>
    session === null ? [] : (value?.extras?.bid?.failsafeLeader ?? []),
  );
  const report = reports.find(({ connUrl }) => connUrl !== null) ?? reports[0];
  if (report === undefined || reports.some(({ name }) => name !== report.name)) return null;
  const apiUrl = keys.failsafe?.value?.get(report.name);
  return apiUrl === undefined ? null : { ...report, apiUrl };
}
