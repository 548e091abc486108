import type { PendingRestart, ServerPlan, SettingChangeAhead } from '../../../domain/managed.ts';
import { defaultsOfMajor, standbyMinimumLabels } from '../../../domain/standby-minimums.ts';

export interface StartablePlan {
  readonly plan: ServerPlan;
  /**
   * The settings that are higher than planned. They can be lowered by a restart, once replayed WAL says that the
   * primary has lowered them.
   */
  readonly raised: PendingRestart;
}

export function hasStandbyMinimum(name: string): boolean {
  return Object.hasOwn(standbyMinimumLabels, name);
}

/** The lowest values with which a standby starts. `controlText`: what pg_controldata prints of its data. */
export function standbyMinimums(controlText: string): ReadonlyMap<string, number> {
  const said = new Map(
    controlText.split('\n').map((line): [string, string] => {
      const colon = line.indexOf(':');
      return [line.slice(0, colon), line.slice(colon + 1).trim()];
    }),
  );
  return new Map(Object.entries(standbyMinimumLabels).map(([name, label]) => [name, Number(said.get(label) ?? 0)]));
}

/** The plan with which a standby starts. */
export function startableAsStandby(plan: ServerPlan, controlText: string, major: number): StartablePlan {
  const raised = new Map(
    [...standbyMinimums(controlText)].flatMap(([name, least]): readonly (readonly [string, SettingChangeAhead])[] => {
      const planned = plan.parameters[name] ?? defaultsOfMajor(major)[name];
      return planned !== undefined && Number(planned) < least ? [[name, { from: String(least), to: planned }]] : [];
    }),
  );
  const startable = Object.fromEntries([...raised].map(([name, { from }]) => [name, from]));
  return { plan: raised.size === 0 ? plan : { ...plan, parameters: { ...plan.parameters, ...startable } }, raised };
}

/**
 * What waits for a restart: `listed` by PostgreSQL, and `raised` in the files. A server that runs below the minimum needs its
 * restart to continue replay, whatever is planned, so that entry stays.
 */
export function pendingWith(listed: PendingRestart, raised: PendingRestart): PendingRestart {
  const pending = new Map(listed);
  for (const [name, { from: least, to }] of raised) {
    const from = listed.get(name)?.from ?? least;
    pending.set(name, { from, to: Number(from) < Number(least) ? least : to });
  }
  return pending;
}
