// From PostgreSQL 17 on, a login can run a user's trigger, also on a logical replication connection. One that writes makes every
// login on a standby fail. On a primary it makes the login wait for the synchronous standby, so that the agent could not remove a dead one.
//
// `event_triggers=off` in the connection request avoids all event triggers. But a server refuses that request, with a line in its
// log, if it is older or if the role lacks the right, and nothing tells that before a login. So a refusal is remembered, and the
// version of the local data spares older servers even the first. A role without the right cannot avoid the trigger. Its commits are
// made local, so that at least its login does not wait for a standby.

import * as z from 'zod';
import { ServerError } from '../port.ts';
import type { Address } from '../settings.ts';
import { sqlstate } from './sqlstate.ts';
import { oneRow, type Statement } from './statement.ts';

/** What a login does about event triggers. `rejected`: the option is refused for another reason, as by a pooler. */
export type TriggerWay = 'off' | 'too_old' | 'not_permitted' | 'rejected';

const loginTriggersSince = 17;

const optionsByWay: Readonly<Record<TriggerWay, string>> = {
  off: '-c event_triggers=off',
  too_old: '',
  not_permitted: '-c synchronous_commit=local',
  rejected: '',
};

/** What this process has learned. `ways`: by server and role. `ownMajor`: that of the local data; null = not known. */
const learned: { readonly ways: Map<string, TriggerWay>; ownMajor: number | null } = {
  ways: new Map(),
  ownMajor: null,
};

type Server = Pick<Address, 'host' | 'port'>;

/** The members of a cluster have one major version, so that of the local data is assumed until a login shows another. */
export function assumeMajor(major: number | null): void {
  learned.ownMajor = major;
}

export function triggerWayOf(server: Server, user: string, cluster: 'own' | 'other' = 'own'): TriggerWay {
  const { ways, ownMajor } = learned;
  const isOld = cluster === 'own' && ownMajor !== null && !hasLoginTriggers(ownMajor);
  return ways.get(keyOf(server, user)) ?? (isOld ? 'too_old' : 'off');
}

export function rememberTriggerWay(server: Server, user: string, way: TriggerWay): void {
  learned.ways.set(keyOf(server, user), way);
}

function keyOf({ host, port }: Server, user: string): string {
  return JSON.stringify([host, port, user]);
}

export function hasLoginTriggers(major: number): boolean {
  return major >= loginTriggersSince;
}

/** As `options` of libpq; empty = none. */
export function triggerOptions(way: TriggerWay): string {
  return optionsByWay[way];
}

/** What to try after a login with `off` has failed; null = the option was not the cause. Its name is the same in every language. */
export function wayAfterRefusal(error: unknown): TriggerWay | null {
  if (!(error instanceof ServerError) || !error.message.includes('event_triggers')) return null;
  if (error.sqlstate === sqlstate.undefinedObject) return 'too_old';
  return error.sqlstate === sqlstate.insufficientPrivilege ? 'not_permitted' : 'rejected';
}

/** The errors of a login trigger that writes on a standby, or that keeps a role out. */
export function isByLoginTrigger(error: unknown): boolean {
  const states: readonly unknown[] = [sqlstate.readOnlySqlTransaction, sqlstate.raiseException];
  return error instanceof ServerError && states.includes(error.sqlstate);
}

/** Only for a server that has the setting. */
export function permittedWay(): Statement<TriggerWay> {
  return {
    verb: 'check the privilege on a setting',
    text: `SELECT pg_catalog.has_parameter_privilege('event_triggers', 'SET') AS may`,
    values: [],
    read: (rows) => (oneRow(z.object({ may: z.boolean() }))(rows).may ? 'off' : 'not_permitted'),
  };
}
