import { oneAtATime } from '../../../base/one-at-a-time.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { placeOf } from '../../../postgres/files/place.ts';
import { serverUserOf } from '../../../postgres/files/server-user.ts';
import type { ManagedServerSettings } from '../../../postgres/managed-settings.ts';
import { layoutOf } from './layout.ts';

/** For a command that works on a server itself while no agent runs. */
export async function workOn(settings: ManagedServerSettings): Promise<ManagedContext> {
  const place = placeOf(settings);
  const user = await serverUserOf(place.directory.root, settings.user);
  const layout = await layoutOf(place, settings.configDir, user);
  return { settings, place: { ...place, ...layout }, user, alone: oneAtATime() };
}
