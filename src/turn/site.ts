import { isTaggedOut } from '../cluster/candidates.ts';
import { patroniNameOf } from '../cluster/patroni-election.ts';
import { hasPatroni, leaderName } from '../domain/cluster.ts';
import type { Ha } from '../domain/config.ts';
import type { Site } from '../domain/hints/site.ts';
import { parseUrl } from '../domain/url.ts';
import { majorOf } from '../domain/version.ts';
import { configOf, isPaused } from './select.ts';
import type { View } from './view.ts';

/** Who configures the server. Null = not slotkeeper, and without a cluster configuration it is unknown whether Patroni does. */
export function modeOf(view: View): Ha | null {
  if (view.self.ha === 'manage') return 'manage';
  if (isBesidePatroni(view)) return 'beside';
  return configOf(view) === null ? null : 'observe';
}

/** Whether a Patroni is known to run this server. */
export function isBesidePatroni(view: View): boolean {
  const { keys } = view.consul;
  return view.self.ha !== 'manage' && (configOf(view)?.patroni != null || (keys !== null && hasPatroni(keys)));
}

/** Whether it is known that neither slotkeeper nor a Patroni configures this server. */
export function isConfiguredByOthers(view: View): boolean {
  return modeOf(view) === 'observe';
}

/** This member, as advice needs to know it. */
export function siteOf(view: View): Site {
  const { self, local, consul } = view;
  const { keys } = consul;
  const hasSuccessor = [...(keys?.members ?? [])].some(
    ([name, { value }]) => keys !== null && name !== leaderName(keys) && value !== null && !isTaggedOut(value.tags),
  );
  return {
    mode: modeOf(view),
    scope: self.scope,
    member: self.name,
    patroniName: keys === null ? self.name : patroniNameOf(keys, self.name),
    role: local.look?.role ?? 'standby',
    database: parseUrl(self.connUrl)?.database ?? 'postgres',
    major: majorOf(local.look?.versionNum ?? Infinity),
    forbidsAlterSystem: local.look?.settings.forbidsAlterSystem === true,
    ownParameters: Object.keys(self.managed?.parameters ?? {}),
    canRoll: hasSuccessor && !isPaused(view),
  };
}
