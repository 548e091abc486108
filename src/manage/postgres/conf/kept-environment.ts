import { equal } from '../../../base/equal.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import {
  encodeStartEnvironment,
  inheritable,
  parseStartEnvironment,
  type StartEnvironment,
  startEnvironmentOf,
  withheldOf,
} from '../../../postgres/control/start-environment.ts';
import { textOf } from '../../../postgres/files/durable-file.ts';
import { privateOwnership } from '../../../postgres/files/server-user.ts';
import { nullWhenNewer, replaceStored } from '../../../postgres/files/stored-file.ts';

/** Marks a server that the agent has started. slotkeeper's own programs must not take the name for a setting. */
export const startedByAgent = { STARTED_BY: 'slotkeeper' } as const;

/**
 * Saves the environment and limits of a server that somebody else started. A unit file may set variables that
 * `archive_command` needs. They are kept beside the data, because every later start by the agent must use them, too.
 */
export async function saveStartEnvironment({ place, user }: ManagedContext, pid: number): Promise<void> {
  const found = await startEnvironmentOf(pid);
  if (found === null || found.environment['STARTED_BY'] === startedByAgent.STARTED_BY) return;
  // An earlier release may have saved more of the same start, and needs that after a downgrade.
  if (equal(await savedStartEnvironment({ place }), inheritable(found))) return;
  const text = encodeStartEnvironment({ ...inheritable(found), withheld: [...withheldOf(found.environment)] });
  await replaceStored('startEnvironment', place.environment, text, privateOwnership(user)).catch(nullWhenNewer);
}

/** The variables of the saved environment that the agent's starts leave out; sorted. */
export async function withheldVariables({ place }: Pick<ManagedContext, 'place'>): Promise<readonly string[]> {
  const saved = parseStartEnvironment((await textOf(place.environment)) ?? '');
  return saved === null ? [] : (saved.withheld ?? withheldOf(saved.environment));
}

/** Null = only the agent has started the server. */
export async function savedStartEnvironment({
  place,
}: Pick<ManagedContext, 'place'>): Promise<StartEnvironment | null> {
  const saved = parseStartEnvironment((await textOf(place.environment)) ?? '');
  return saved === null ? null : inheritable(saved);
}

/** For a server that replaces another one: it gets the same environment and limits at each start. */
export async function copyStartEnvironment(
  from: Pick<ManagedContext, 'place'>,
  { place, user }: ManagedContext,
): Promise<void> {
  const saved = await savedStartEnvironment(from);
  if (saved !== null)
    await replaceStored('startEnvironment', place.environment, encodeStartEnvironment(saved), privateOwnership(user));
}
