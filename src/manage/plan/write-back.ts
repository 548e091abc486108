// What a member remembers across a restore of Consul would end with its agent, so it does not wait for a leader to store it (L12).

import { syncStateIn } from '../../cluster/sync.ts';
import type { ActionOf, Remembered } from '../../domain/action.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { isOutdated, originOf } from '../../turn/snapshot-restore.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { unfencedLeader } from '../view/unfenced.ts';

/** A leader writes its keys in the usual way. */
export function planWriteBack(view: View): readonly Intent[] {
  const action = leadingTerm(view) === null ? dueWriteBack(view) : null;
  return action === null ? [] : [act(action)];
}

/** Whether this agent may be the only one that knows something that limits who can lead. */
export function owesWriteBack(view: View): boolean {
  return dueWriteBack(view) !== null;
}

function dueWriteBack(view: View): ActionOf<'write_back'> | null {
  const { keys } = view.consul;
  const { restored } = view.memory;
  if (keys === null || restored === null || view.self.ha !== 'manage') return null;
  const due = <N extends Remembered['name'], T>(
    name: N,
    value: T | null | undefined,
    origin = restored.versions.get(name),
  ) => {
    const key = keys[name];
    if (value == null || origin === undefined || origin <= originOf(key)) return [];
    return [{ name, value, origin, index: key?.modifyIndex ?? 0 }];
  };
  const former = unfencedLeader(view);
  const over = keys.lease?.modifyIndex ?? 0;
  const unfenced = former === null ? null : { leader: former.leader, dataTerm: former.dataTerm };
  const values: readonly Remembered[] = [
    ...due('config', keys.configText),
    ...due('sync', syncStateIn(keys)),
    ...due('terms', keys.terms?.value),
    ...due('failsafe', keys.failsafe?.value),
    // Any other record would let the members skip a wait that the restore imposes.
    ...due('lease', unfenced === null ? null : ({ state: 'basic', over, unfenced } as const), former?.index),
  ];
  const isFinished = isOutdated(view, 'failover') && keys.failover?.value === null;
  const request = isFinished ? keys.failover.modifyIndex : null;
  return values.length === 0 && request === null ? null : { kind: 'write_back', values, request };
}
