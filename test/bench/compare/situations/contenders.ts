export const situationContenderNames = [
  'observe',
  'observe-advised',
  'beside',
  'beside-advised',
  'patroni',
  'native',
  'native-ungated',
] as const;
export type SituationContenderName = (typeof situationContenderNames)[number];

export interface SituationContender {
  readonly title: string;
  readonly keeper: 'observe' | 'beside' | 'patroni' | 'native';
  /** Consumers wait for the standby. For slotkeeper this stands for all of `advisedSettings`, and for the hook `pre_promote`. */
  readonly isGated: boolean;
}

/** What docs/slot-reference.md advises under `failover_slots`. The gate holds only slots with `failover`, which `method: native` sets. */
export const advisedSettings = { standby_slot_names: 'all', method: 'native', restart: 'allow' } as const;

export const situationContenders: Readonly<Record<SituationContenderName, SituationContender>> = {
  observe: { title: 'observe', keeper: 'observe', isGated: false },
  'observe-advised': { title: 'observe, advised', keeper: 'observe', isGated: true },
  beside: { title: 'beside', keeper: 'beside', isGated: false },
  'beside-advised': { title: 'beside, advised', keeper: 'beside', isGated: true },
  patroni: { title: 'Patroni', keeper: 'patroni', isGated: false },
  native: { title: 'native', keeper: 'native', isGated: true },
  'native-ungated': { title: 'native, ungated', keeper: 'native', isGated: false },
};
