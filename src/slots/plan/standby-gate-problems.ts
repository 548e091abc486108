import type { Attempt } from '../../domain/action.ts';
import { listedNames } from '../../domain/commit-rule.ts';
import { type Advice, hint } from '../../domain/hints/hint.ts';
import { setParameter } from '../../domain/hints/site.ts';
import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import { strictPlaceholder } from '../../domain/synchronous.ts';
import { versionText } from '../../domain/version.ts';
import { answeredFailure, configOf, findSlot, freshLook } from '../../turn/select.ts';
import { isConfiguredByOthers, siteOf } from '../../turn/site.ts';
import type { GateSlotMemory, View } from '../../turn/view.ts';
import { blockOnPrimary, type GateBlock, namesInList } from '../view/foreign-gate.ts';
import { gateSettings, listedAsSynchronous, listedSlots } from '../view/standby-gate.ts';
import { mayPublish } from './leader-key.ts';
import { ongoingFailures } from './may-start.ts';
import { enforcerOf, gateOverruledAtMs, type NamedSlot, wantedSlots } from './standby-gate.ts';
import { followedOnPrimary } from './status.ts';

/** With an unlimited grace period: how long consumers wait for a standby before that is reported. */
const timeoutMs = 10_000;
/** A reload takes a moment, so the agent first waits for its effect. */
const settlesWithinMs = 2_000;

/** What keeps the gate from working as configured, and which standbys consumers wait for. */
export function gateProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  if (look === null) return [];
  const { slots } = view.memory.gate;
  if (slots === null)
    return [...settingProblems(view, look), ...foreignWaits(view, look), ...patroniGateProblems(view, look)];
  const problems = [...settingProblems(view, look), ...waits(view, look, slots)];
  if (!mayPublish(view)) return problems;
  if (enforcerOf(look) === null) problems.push(notEnforced(look));
  else {
    if (enforcerOf(look) === 'synchronized_standby_slots') problems.push(...ungatedSlots(view, look));
    problems.push(...shortage(view, look, slots));
  }
  return [...problems, ...unknownNames(look, slots)];
}

function settingProblems(view: View, look: ServerLook): Problem[] {
  const gateSettingsIn = ({ kind, about }: Attempt): readonly string[] =>
    kind === 'alter_settings' ? gateSettings.filter((name) => about.includes(name)) : [];
  const [key] = [...ongoingFailures(view)].find(([, { attempt }]) => gateSettingsIn(attempt).length > 0) ?? [];
  const failure = key === undefined ? null : answeredFailure(view, key);
  if (failure !== null) {
    const names = gateSettingsIn(failure.attempt);
    return [
      settingProblem(
        `could not be changed: ${failure.message}`,
        hints.gate_setting.refused(siteOf(view), look.privileges.role, names),
      ),
    ];
  }
  const overruledAtMs = gateOverruledAtMs(view);
  if (overruledAtMs === null || view.nowMs - overruledAtMs < settlesWithinMs) return [];
  return [
    settingProblem(
      'was changed, but the server still has the old one; a command-line option must be overriding it',
      hints.gate_setting.overridden(siteOf(view)),
    ),
  ];
}

function settingProblem(what: string, fix: Advice): Problem {
  return {
    code: 'gate_setting',
    severity: 'error',
    what: `the list of standbys that consumers wait for ${what}`,
    fix,
  };
}

function notEnforced(look: ServerLook): Problem {
  return {
    code: 'gate_not_enforced',
    severity: 'warning',
    what: `consumers can get ahead of the next primary: PostgreSQL ${versionText(look.versionNum)} cannot make them wait for standbys, and pg_failover_slots is not loaded`,
    fix: hints.gate_not_enforced.version,
  };
}

/** PostgreSQL's own gate is for slots with `failover` only (FACTS 3); that of the extension is for all. */
function ungatedSlots(view: View, look: ServerLook): Problem[] {
  const names = followedOnPrimary(view, look)
    .filter((slot) => !slot.failover)
    .map((slot) => slot.name);
  if (names.length === 0) return [];
  return [
    {
      code: 'gate_not_enforced',
      severity: 'warning',
      what: `consumers of ${names.join(', ')} can get ahead of the next primary: PostgreSQL makes only failover slots wait for standbys`,
      fix: hints.gate_not_enforced.slots,
    },
  ];
}

/** Whether the configuration leaves the list of this server to Patroni's `manage_synchronized_standby_slots`. */
export function isGateOfPatroni(view: View): boolean {
  const config = configOf(view);
  return config?.patroni != null && config.patroniKeepsGate === true && config.failoverSlots.standbySlotNames === null;
}

/**
 * A Patroni before 5.0 ignores that setting silently, and a value from `ALTER SYSTEM` overrides Patroni's, so only the primary's list
 * shows its effect. Patroni writes the list together with `synchronous_standby_names`, so both name the same standbys.
 */
export function patroniGateProblems(view: View, look: ServerLook): Problem[] {
  if (look.role !== 'primary' || !isGateOfPatroni(view)) return [];
  const listed = namesInList(look, 'synchronized_standby_slots');
  const lacking = listedNames(look.settings.synchronousStandbyNames)
    .filter((name) => name !== '*' && name !== strictPlaceholder)
    .filter((name) => !listed.includes(slotNameFromMemberName(name)));
  if (lacking.length === 0) return listed.length === 0 ? [] : ungatedSlots(view, look);
  return [
    {
      code: 'gate_not_enforced',
      severity: 'warning',
      what: `consumers can get ahead of the next primary: despite manage_synchronized_standby_slots, they do not wait for these synchronous standbys: ${lacking.join(', ')}`,
      fix: hints.gate_not_enforced.patroni,
    },
  ];
}

/** Fewer slots are listed than configured: consumers do not wait for the missing ones, and can be ahead of the next primary. */
function shortage(view: View, look: ServerLook, slots: ReadonlyMap<string, GateSlotMemory>): Problem[] {
  const asked = requiredCount(view);
  const listed = wantedSlots(view, look).length;
  const isShort = asked === -1 ? slots.size > 0 && listed === 0 : listed < asked;
  if (!isShort) return [];
  const out = [...slots].filter(([, slot]) => slot.out !== null);
  return [
    {
      code: 'gate_incomplete',
      severity: 'warning',
      what: `consumers wait for ${asked === -1 ? 'none' : `${listed} of the ${asked}`} standbys that are configured: ${describe(out)}`,
      fix: hints.gate_incomplete,
    },
  ];
}

/** Standbys that make consumers wait, by the list in force, even if the agent may not change it now. */
function waits(view: View, look: ServerLook, slots: ReadonlyMap<string, GateSlotMemory>): Problem[] {
  const config = configOf(view);
  if (config === null) return [];
  const { standbySlotsGraceSeconds: grace } = config.failoverSlots;
  const patientForMs = (grace === -1 ? timeoutMs : grace * 1_000) + settlesWithinMs;
  const listed = [...slots].filter(([name]) => listedSlots(look).includes(name));
  const missing = listed.filter(([, slot]) => slot.out?.isFelt === true);
  const overdue = missing.filter(([, slot]) => slot.out !== null && view.nowMs - slot.out.sinceMs >= patientForMs);
  const asked = requiredCount(view);
  const inService = listed.length - missing.length;
  if (overdue.length === 0 || (asked !== -1 && inService >= asked)) return [];
  return [
    {
      code: 'gate_waits',
      severity: 'error',
      what: `consumers are stalled, waiting for these standbys: ${describe(overdue)}`,
      fix: hints.gate_waits(siteOf(view), wayOn(view, look, overdue, inService)),
    },
  ];
}

/** The same for a list that slotkeeper does not keep. */
function foreignWaits(view: View, look: ServerLook): Problem[] {
  const { blockedSinceMs } = view.memory.gate;
  const block = blockedSinceMs === null || view.nowMs - blockedSinceMs < timeoutMs ? null : blockOnPrimary(view, look);
  if (block === null) return [];
  return [
    {
      code: 'gate_waits',
      severity: 'error',
      what: `consumers are stalled, because ${block.setting} lists slots that no standby streams through: ${block.slots.join(', ')}`,
      fix: hints.gate_waits(siteOf(view), foreignGateFix(view, look, block)),
    },
  ];
}

/** `ALTER SYSTEM` overrides the list wherever it was set. It would override for good a list that Patroni keeps. */
export function foreignGateFix(view: View, look: ServerLook, { setting, slots }: GateBlock): Advice {
  if (setting === 'synchronized_standby_slots' && isGateOfPatroni(view))
    return `let Patroni shorten the list, which it does not in synchronous_mode_strict. If ALTER SYSTEM has set ${setting}, reset that: it overrides Patroni's list`;
  const rest = namesInList(look, setting).filter((name) => !slots.includes(name));
  const until = 'until those standbys are back, which lets consumers get ahead of them';
  return look.settings.forbidsAlterSystem === true
    ? `remove those names from ${setting} in the server's configuration ${until}, then reload the server`
    : hint`remove those names from the list ${until}: ${step.alterSystem(view.self.name, setting, rest.join(','), true)}`;
}

function wayOn(view: View, look: ServerLook, overdue: readonly NamedSlot[], inService: number): Advice {
  // Without the leader key the agent changes nothing, whatever the configuration says.
  if (!mayPublish(view)) {
    const setting =
      enforcerOf(look) === 'pg_failover_slots' ? 'pg_failover_slots.standby_slot_names' : 'synchronized_standby_slots';
    // On a managed server the list is the agent's own ALTER SYSTEM, which the cluster configuration cannot override.
    return isConfiguredByOthers(view)
      ? setParameter(siteOf(view), setting, '', 'reload')
      : step.resetSystem(view.self.name, setting);
  }
  // Strict mode keeps a synchronous standby in the list, and commits wait for it too.
  const synchronous = listedAsSynchronous(view);
  const isStrict = configOf(view)?.lead.synchronousModeStrict === true;
  if (isStrict && overdue.some(([, { member }]) => member !== null && synchronous.has(member)))
    return step.endStrictMode();
  if (requiredCount(view) === -1) return step.limitGateGrace();
  return step.lowerGateCount(inService);
}

/** A name that belongs to no member and no slot is a mistake, or a standby that never existed. */
function unknownNames(look: ServerLook, slots: ReadonlyMap<string, GateSlotMemory>): Problem[] {
  const unknown = [...slots]
    .filter(([name, { member }]) => member === null && findSlot(look, name)?.type !== 'physical')
    .map(([name]) => name);
  if (unknown.length === 0) return [];
  return [
    {
      code: 'gate_name_unknown',
      subject: unknown.join(),
      severity: 'warning',
      what: `failover_slots.standby_slot_names contains ${unknown.join(', ')}, but no live member or physical slot here has that name`,
      fix: hints.gate_name_unknown,
    },
  ];
}

function requiredCount(view: View): number {
  // While it is unknown, every listed standby may be required.
  return configOf(view)?.failoverSlots.standbySlotsMinConfirmed ?? -1;
}

function describe(slots: readonly NamedSlot[]): string {
  return slots.map(([name, { out }]) => `${name} (${out?.why ?? 'in service'})`).join(', ');
}
