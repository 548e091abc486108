import { equal } from '../../base/equal.ts';
import { hasFormerServices } from '../../cluster/names.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import type { CheckState, ServiceState } from '../../domain/service.ts';
import { ownRole } from '../../manage/view/role.ts';
import type { Alarm } from '../../turn/alarm.ts';
import { answeringServer } from '../../turn/health.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { holdsLeader } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { ownCommitRole } from '../view/commit-role.ts';
import { alertOf, isOutdated } from './alert-check.ts';
import { checkGist, checkStatus, wantedCheck } from './service-check.ts';

/** The TTL check `slots` is reported at least this often. Consul marks it critical after three times as long. */
export const checkEveryMs = 20_000;
/** The shortest pause between two texts with the same status. A plan stands for up to 5 s, so a change takes 8 s at most. */
const rewordEveryMs = 3_000;

/** The Consul services of this member: the tags of `<scope>` give its role, and the check `slots` the health of the cluster. */
export function planService(view: View, problems: readonly Problem[], alarm?: Alarm): readonly Intent[] {
  const { keys } = view.consul;
  // Until the role is known, the registration of an earlier run stays as it is.
  if (!view.self.registerService || view.local.contact.kind === 'never' || keys === null) return [];
  const { service, checkReportedAtMs } = view.memory;
  const wanted = wantedService(view, keys);
  const check = (): CheckState => {
    const present = wantedCheck(view, problems);
    return alarm === undefined ? present : { ...present, alert: alertOf(alarm, present, service?.state.slots) };
  };
  if (service === null || !equal({ ...service.state, slots: null }, { ...wanted, slots: null }))
    return [act({ kind: 'register_service', service: { ...wanted, slots: check() } })];
  const sinceMs = view.nowMs - (checkReportedAtMs ?? -Infinity);
  const { status, gist, alert } = service.state.slots;
  // An operator chooses the standby to promote by this text, and the standbys publish their last verdicts a moment after the loss.
  const pauseMs = view.self.ha === 'observe' && leaderName(keys) === null ? 0 : rewordEveryMs;
  const isDue =
    sinceMs >= checkEveryMs ||
    status !== checkStatus(view, problems) ||
    (alarm !== undefined && isOutdated(alert ?? null, alarm)) ||
    (sinceMs >= pauseMs && gist !== checkGist(view, problems));
  return isDue ? [act({ kind: 'report_check', check: check() })] : [];
}

function wantedService(view: View, keys: ClusterKeys): Omit<ServiceState, 'slots'> {
  // A leader is without its own lock after a restart of its agent, and in failsafe mode. The role check covers the lease.
  const isLeader = holdsLeader(view) || leaderName(keys) === view.self.name || leadingTerm(view) !== null;
  // A primary that is not the leader must get no clients.
  const server = isLeader ? answeringServer(view.local)?.role : undefined;
  const role = ownRole(view, { server, isLeader: isLeader && view.self.ha === 'manage' }).replace('_', '-');
  return {
    tags: role === 'replica' ? followerTags(view, keys) : [role],
    checkPath: `/${role}`,
    ...(hasFormerServices(view.self.scope, view.memory.lastStatus) ? { hasFormerNames: true } : {}),
  };
}

/** A primary that is down or not the leader is no replica. It has no role tag, and its role check fails. */
function followerTags(view: View, keys: ClusterKeys): readonly string[] {
  const lastRole = (answeringServer(view.local) ?? view.local.look)?.role;
  if (lastRole !== 'standby') return [];
  const commitRole = ownCommitRole(view, keys);
  return commitRole === null ? ['replica'] : ['replica', commitRole];
}
