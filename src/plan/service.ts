import { equal } from '../base/equal.ts';
import { hasFormerServices } from '../cluster/names.ts';
import { checkStateOf, checkStatusOf } from '../domain/check.ts';
import { leaderName } from '../domain/cluster.ts';
import type { CheckState, ServiceState } from '../domain/service.ts';
import { answeringServer } from '../view/health.ts';
import { leadingTerm } from '../view/lead/lease.ts';
import { holdsLeader } from '../view/select.ts';
import type { View } from '../view/view.ts';
import type { Intent } from './intent.ts';
import { act } from './intent.ts';
import { sayOutlook } from './outlook-words.ts';
import { outlookOfView } from './outlook.ts';
import { ownRole } from '../view/role.ts';

/** The TTL check `slots` is reported at least this often. Consul marks it critical after three times as long. */
export const checkEveryMs = 20_000;
/** A check whose text changes but not its state, for example by a new xid, is reported only this often. */
const rewordEveryMs = 5_000;

/** The Consul service named after the scope: its tag tells the role, and its check lists slots that are unusable here. */
export function planService(view: View): readonly Intent[] {
  const { keys } = view.consul;
  // Until the role is known, the registration of an earlier run stays as it is.
  if (!view.self.registerService || view.local.contact.kind === 'never' || keys === null) return [];
  const { service, checkReportedAtMs } = view.memory;
  // A leader is without its own lock after a restart of its agent, and in failsafe mode. The role check covers the lease.
  const isLeader = holdsLeader(view) || leaderName(keys) === view.self.name || leadingTerm(view) !== null;
  // A primary that is not the leader must get no clients.
  const server = isLeader ? answeringServer(view.local)?.role : undefined;
  const role = ownRole(view, { server, isLeader: isLeader && view.self.ha === 'manage' }).replace('_', '-');
  const wanted: Omit<ServiceState, 'slots'> = {
    tags: [role],
    checkPath: `/${role}`,
    ...(hasFormerServices(view.self.scope, view.memory.lastStatus) ? { hasFormerNames: true } : {}),
  };
  if (service === null || !equal({ ...service.state, slots: null }, { ...wanted, slots: null }))
    return [act({ kind: 'register_service', service: { ...wanted, slots: wantedCheck(view) } })];
  const sinceMs = view.nowMs - (checkReportedAtMs ?? -Infinity);
  const isOther = service.state.slots.status !== checkStatusOf(view.verdicts);
  // The outlook is computed only when it can be reported.
  if (!isOther && sinceMs < rewordEveryMs) return [];
  const check = wantedCheck(view);
  const isReworded = service.state.slots.output !== check.output;
  return isOther || isReworded || sinceMs >= checkEveryMs ? [act({ kind: 'report_check', check })] : [];
}

function wantedCheck(view: View): CheckState {
  return checkStateOf(view.verdicts, [sayOutlook(outlookOfView(view))]);
}
