import type { View } from '../../turn/view.ts';
import { standbyClusterOf } from './standby-cluster.ts';

export interface DeclaredSlot {
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
}

/**
 * The logical slots that the primary should have, while the last `status` is a Patroni's; empty otherwise. That key does not
 * describe slots, so only the declarations are known.
 */
export function declaredUnderPatroni(view: View): readonly DeclaredSlot[] {
  const { config, memory } = view;
  if (config === null || memory.lastStatus?.extras !== null || standbyClusterOf(view) !== null) return [];
  return [...config.slots].flatMap(([name, slot]) =>
    slot.type === 'logical' ? [{ name, database: slot.database, plugin: slot.plugin }] : [],
  );
}
