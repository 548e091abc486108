// Consul drops a service instance from DNS when any of its checks is critical, and from `?passing` when one warns. So the
// health of the cluster is the status of a service of its own, and only the role check decides where clients connect.

import { shell } from '../../base/command.ts';
import { type CheckSpec, ConsulError, type ConsulPort, type ServiceSpec } from '../../consul/port.ts';
import { type CheckState, type ServiceState, slotsCheckId } from '../../domain/service.ts';

interface Named {
  readonly id: string;
  readonly name: string;
  /** The name that version 0.1.0 registered. */
  readonly formerName?: string;
}

/** What the registration needs to know besides the service's state. */
export interface ServiceConfig extends Named {
  /** The service `<scope>-slots`. Null = this is that service, because Patroni registers the database. */
  readonly monitoring: Named | null;
  readonly tags: readonly string[];
  readonly address: string | null;
  readonly port: number;
  /** Base URL of the REST interface as Consul's agent reaches it, without a slash at its end. */
  readonly restUrl: string;
  readonly checkIntervalSeconds: number;
  /** A standby is in service only while it streams and lags by at most this; absent = no such limit. */
  readonly maxLagBytes?: number;
  /** The check `slots` of the database's service has the status of this member's slots, instead of always passing. */
  readonly hasSlotsStatus?: boolean;
  /** The same for the check of `<scope>-slots`, instead of the health of the cluster. */
  readonly checksOwnSlots?: boolean;
  readonly tlsSkipVerify: boolean;
  readonly tlsServerName: string | null;
}

/** Consul marks the check of `<scope>-slots` critical when the agent has not reported for this long. */
const monitoringTtlSeconds = 60;
/** By default the check of the database's service only carries text and must never expire, but Consul requires a TTL. */
const tenYearsSeconds = 10 * 365 * 24 * 3_600;

const roleCheckId = (serviceId: string): string => `${serviceId}:role`;
/** Consul's default, which Patroni does not override. */
const patroniCheckId = (serviceId: string): string => `service:${serviceId}`;

export interface ServiceReporter {
  /** Registers the member's services. A failure of the monitoring service does not fail the registration. */
  register(state: ServiceState, signal: AbortSignal): Promise<void>;
  /** Reports the health of the cluster. `unknown` = the services have to be registered again. */
  report(check: CheckState, signal: AbortSignal): Promise<'updated' | 'unknown'>;
}

export function serviceReporter(
  consul: Pick<ConsulPort, 'registerService' | 'updateTtlCheck' | 'localCheckIds'>,
  service: ServiceConfig,
): ServiceReporter {
  const { monitoring } = service;
  let registered: ServiceState | null = null;
  let hasFormerNames = false;
  const named = ({ id, name, formerName = name }: Named): Named => ({ id, name: hasFormerNames ? formerName : name });
  const monitored = (check: CheckState): CheckState =>
    service.checksOwnSlots === true ? { ...check, status: check.slotsStatus ?? check.status } : check;
  /** The state for the check of `<scope>-slots`; null = leave it as it is. */
  const alertIn = (check: CheckState): CheckState | null =>
    service.checksOwnSlots === true || check.alert === undefined ? check : check.alert;
  const ownCheck = (check: CheckState): CheckState => {
    if (monitoring === null) return check;
    const advice = `Alert on the service ${named(monitoring).name}.`;
    const output = (check.status === 'passing' ? [advice, check.output] : [check.output, advice]).join('\n');
    return { ...check, status: ownStatus(service, check), output };
  };
  const update = (id: string, { status, output }: CheckState, signal: AbortSignal): Promise<'updated' | 'unknown'> =>
    consul.updateTtlCheck(slotsCheckId(id), status, output, signal);

  /** The text that the catalog has for each service. */
  const published = new Map<string, string>();
  let revision = 0;

  // While the status stays the same, Consul keeps new text from the catalog for minutes (check_update_interval). A changed
  // definition is copied at once, with the text. A registration keeps the status of the existing checks.
  // The role check must change too. Consul takes an unchanged check for copied, even if its new status has not been copied yet.
  const publishText = async (spec: ServiceSpec, { output }: CheckState, signal: AbortSignal): Promise<void> => {
    if (published.get(spec.id) === output) return;
    published.delete(spec.id);
    revision += 1;
    const notes = `The health of the ${service.checksOwnSlots === true ? 'slots' : 'cluster'} is the status of the service ${named(monitoring ?? service).name}. Revision ${revision}.`;
    const checks = spec.checks.map((each) => ({ ...each, notes }));
    await consul.registerService({ ...spec, checks }, signal);
    published.set(spec.id, output);
  };
  const reportTo = async (
    spec: ServiceSpec,
    check: CheckState,
    signal: AbortSignal,
  ): Promise<'updated' | 'unknown'> => {
    const result = await update(spec.id, check, signal);
    if (result === 'updated') await publishText(spec, check, signal);
    return result;
  };
  const registerWith = async (spec: ServiceSpec, check: CheckState, signal: AbortSignal): Promise<void> => {
    published.delete(spec.id);
    await consul.registerService(spec, signal);
    // An older agent may have left the check critical.
    await reportTo(spec, check, signal);
  };
  // A restarted agent has no alert of its own yet. A registration restarts the TTL, so that a warning does not expire meanwhile.
  // A passing check must expire, or an agent that keeps restarting would keep it green.
  const prolongAlert = async (spec: ServiceSpec, signal: AbortSignal): Promise<void> => {
    const alerting = await consul.localCheckIds(signal, 'not_passing');
    if (alerting.includes(slotsCheckId(spec.id))) await consul.registerService(spec, signal);
  };
  const ownSpec = (state: ServiceState): ServiceSpec => serviceSpec({ ...service, ...named(service) }, state);
  // No tags: load balancers select their backends by tag.
  const monitoringSpec = (of: Named, { status }: CheckState): ServiceSpec => ({
    ...named(of),
    tags: [],
    address: service.address,
    port: service.port,
    checks: [slotsCheck(named(of), monitoringTtlSeconds, status)],
  });
  const registerOwn = async (state: ServiceState, signal: AbortSignal): Promise<void> => {
    // After a failure the registered role is unknown, and `report` must not bring the former one back.
    registered = null;
    hasFormerNames = state.hasFormerNames === true;
    await registerWith(ownSpec(state), ownCheck(state.slots), signal);
    registered = state;
  };
  return {
    async register(given, signal) {
      const state = { ...given, slots: monitored(given.slots) };
      const alert = alertIn(state.slots);
      if (monitoring === null) {
        registered = null;
        await (alert === null ? prolongAlert(ownSpec(state), signal) : registerOwn({ ...state, slots: alert }, signal));
        return;
      }
      await registerOwn(state, signal);
      const spec = monitoringSpec(monitoring, alert ?? state.slots);
      // Failing here would delay the next change of role by the back-off. `report` retries, and reports the error.
      await (alert === null ? prolongAlert(spec, signal) : registerWith(spec, alert, signal)).catch(() => undefined);
    },
    async report(given, signal) {
      const check = monitored(given);
      const alert = alertIn(check);
      const own = monitoring === null ? alert : check;
      if (own === null) return 'updated';
      if (registered === null) return 'unknown';
      if ((await reportTo(ownSpec({ ...registered, slots: own }), ownCheck(own), signal)) === 'unknown')
        return 'unknown';
      if (monitoring === null || alert === null) return 'updated';
      try {
        const spec = monitoringSpec(monitoring, alert);
        if ((await reportTo(spec, alert, signal)) === 'unknown') await registerWith(spec, alert, signal);
      } catch (error) {
        // A token that may only write the service `<scope>` is sufficient; `doctor` reports the missing service.
        if (!(error instanceof ConsulError && error.statusCode === 403)) throw error;
      }
      return 'updated';
    },
  };
}

/** Whether slotkeeper has registered the service with this ID, and not Patroni or an operator. */
export async function hasOwnRoleCheck(consul: ConsulPort, id: string, signal: AbortSignal): Promise<boolean> {
  return (await consul.localCheckIds(signal)).includes(roleCheckId(id));
}

/** Removes the service that routes clients to this member. */
export async function withdrawRouting(
  consul: ConsulPort,
  { id, monitoring }: Pick<ServiceConfig, 'id' | 'monitoring'>,
  signal: AbortSignal,
): Promise<void> {
  if (monitoring === null) return;
  const checks = await consul.localCheckIds(signal);
  if (checks.includes(patroniCheckId(id))) {
    // Patroni has taken over this service ID, and would not register it again until its role changes.
    for (const check of [roleCheckId(id), slotsCheckId(id)])
      if (checks.includes(check)) await consul.deregisterCheck(check, signal);
  } else {
    await consul.deregisterService(id, signal);
  }
}

/** Removes this member from `<scope>-slots`. The last agent leaves a critical check instead, because no check means no alert. */
export async function withdrawMonitoring(
  consul: ConsulPort,
  service: Pick<ServiceConfig, 'id' | 'monitoring'>,
  who: 'last' | 'not_last',
  signal: AbortSignal,
): Promise<void> {
  const { id } = service.monitoring ?? service;
  if (!(await consul.localCheckIds(signal)).includes(slotsCheckId(id))) return;
  if (who === 'not_last') return consul.deregisterService(id, signal);
  const remove = shell`consul services deregister -id ${id}`.text;
  const output = `No agent of this cluster is running, so its slots are not protected. Start the agents. If slotkeeper was removed, run \`${remove}\` on this host.`;
  await consul.updateTtlCheck(slotsCheckId(id), 'critical', output, signal);
}

/** Never the health of the cluster on the database's service: another member's problem must not take this one out of DNS. */
function ownStatus({ monitoring, hasSlotsStatus }: ServiceConfig, check: CheckState): CheckState['status'] {
  if (monitoring === null) return check.status;
  return hasSlotsStatus === true ? (check.slotsStatus ?? check.status) : 'passing';
}

function slotsCheck(
  { id, name }: Pick<ServiceConfig, 'id' | 'name'>,
  ttlSeconds: number,
  initialStatus: CheckState['status'],
): CheckSpec {
  return { kind: 'ttl', id: slotsCheckId(id), name: `${name} slots`, ttlSeconds, initialStatus };
}

function serviceSpec(service: ServiceConfig, state: ServiceState): ServiceSpec {
  const isLimited = state.checkPath === '/replica' && service.maxLagBytes !== undefined;
  const query = isLimited ? `?replication_state=streaming&lag=${service.maxLagBytes}` : '';
  const role: CheckSpec = {
    kind: 'http',
    id: roleCheckId(service.id),
    name: `${service.name} role`,
    url: `${service.restUrl}${state.checkPath}${query}`,
    method: 'HEAD',
    intervalSeconds: service.checkIntervalSeconds,
    timeoutSeconds: Math.max(1, Math.min(10, service.checkIntervalSeconds)),
    tlsSkipVerify: service.tlsSkipVerify,
    tlsServerName: service.tlsServerName,
    deregisterAfterSeconds: null,
    // A new check is critical until its first request. On `<scope>-slots` that would be an alert at each start of the agent.
    ...(service.monitoring === null && service.checksOwnSlots !== true ? { initialStatus: 'passing' } : {}),
  };
  const expires = service.monitoring === null || service.hasSlotsStatus === true;
  const slots = slotsCheck(service, expires ? monitoringTtlSeconds : tenYearsSeconds, ownStatus(service, state.slots));
  // Patroni registers both names, and clients may use either.
  const aliases = state.tags.includes('primary') ? ['master'] : [];
  return {
    id: service.id,
    name: service.name,
    tags: [...new Set([...state.tags, ...aliases, ...service.tags])],
    address: service.address,
    port: service.port,
    checks: [role, slots],
  };
}
