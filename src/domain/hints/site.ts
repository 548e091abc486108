// Advice that depends on who manages the server.

import { inProse } from '../../base/command.ts';
import type { Ha } from '../ha.ts';
import { listOfNames } from '../list-setting.ts';
import { type Advice, hint, type Hint } from './hint.ts';
import type { ParameterValue } from './sql-steps.ts';
import { step } from './steps.ts';

/** The member that advice is for. */
export interface Site {
  /** Null = not `manage`, and without a cluster configuration it is unknown whether Patroni runs. */
  readonly mode: Ha | null;
  readonly scope: string;
  readonly member: string;
  /** The member's name in Patroni. */
  readonly patroniName: string;
  readonly role: 'primary' | 'standby';
  /** The database that the agent connects to. */
  readonly database: string;
  readonly major: number;
  readonly forbidsAlterSystem: boolean;
  /** The parameters in the agent's file, which override those of the cluster configuration. */
  readonly ownParameters: readonly string[];
  /** A switchover is possible. */
  readonly canRoll: boolean;
}

/** For the runbook's examples, and for advice that does not depend on the member. */
export const anySite: Site = {
  mode: 'observe',
  scope: '<scope>',
  member: '<member>',
  patroniName: '<member>',
  role: 'standby',
  database: '<database>',
  major: Infinity,
  forbidsAlterSystem: false,
  ownParameters: [],
  canRoll: true,
};

/**
 * Sets a parameter of PostgreSQL. Where Patroni or slotkeeper manages the server, it belongs in the cluster configuration:
 * `ALTER SYSTEM` would reach one member only, and would either have no effect or override that configuration.
 */
export function setParameter(
  site: Site,
  name: string,
  value: ParameterValue,
  needs: 'reload' | 'restart',
  which: 'all' | 'pending' = 'all',
): Advice {
  const { mode, scope, member } = site;
  // Before PostgreSQL 13, a reload does not change a standby's slot.
  const restarts = needs === 'restart' || (name === 'primary_slot_name' && site.major < 13);
  const text = typeof value === 'object' ? listOfNames(value) : String(value);
  // The value of an assignment is YAML.
  const yaml = /^(\w[\w ,.]*|<\w+>)$/.test(text) ? text : JSON.stringify(text);
  const setting = `set ${name} to '${inProse(text)}'`;
  const then = (change: Advice, restart: Hint): Advice => (restarts ? hint`${change}, then ${restart}` : change);
  if (mode === 'manage') {
    const change = site.ownParameters.includes(name)
      ? `${setting} under postgresql.parameters in the agent's file and run \`slotkeeper reload\``
      : step.configureManaged([[`postgresql.parameters.${name}`, yaml]]);
    return then(change, step.restartMembers(site.canRoll, which));
  }
  if (mode === 'beside') {
    const change = step.patroniParameter(scope, name, yaml);
    // Patroni reads its configuration once per loop_wait. An earlier restart keeps the old value.
    const wait = 'wait until `patronictl list` shows a pending restart for each member that lacks the value';
    return restarts ? hint`${change}, ${wait}, then ${step.patroniRestart(scope)}` : change;
  }
  if (mode === null || site.forbidsAlterSystem)
    return hint`${setting} in the server's configuration, then ${restarts ? step.restartServer(member) : step.reloadServer(member)}`;
  return then(step.alterSystem(member, name, value, !restarts), step.restartServer(member));
}

/** Replaces a standby's data with a copy of the primary's. */
export function rebuild({ mode, scope, member, patroniName }: Site): Hint {
  if (mode === 'manage') return step.reinit(scope, member);
  return mode === 'beside' ? step.patroniReinit(scope, patroniName) : step.rebuildStandby(member);
}

/** The same for data that `slotkeeper rejoin --rebuild` refuses: that of another cluster, or without the files that identify it. */
export function rebuildUnidentified(site: Site): Hint {
  if (site.mode === 'manage' || site.mode === 'beside') return rebuild(site);
  return hint`${step.moveDataAway(site.member)}, then ${step.rebuildStandby(site.member)}`;
}

export function dropSlot({ role, member }: Pick<Site, 'role' | 'member'>, slot: string): Hint {
  return role === 'primary' ? step.dropOnPrimary(slot) : step.dropOnStandby(member, slot);
}
