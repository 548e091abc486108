import { fastestSettings } from '../../support/network/table-rows.ts';
import { busyContenderNames } from './busy/contenders.ts';
import { situationContenderNames } from './situations/contenders.ts';

export const contenderNames = [
  'observe',
  'slotkeeper',
  'slotkeeper-fast',
  'patroni',
  'patroni-fast',
  'native',
] as const;
export type ContenderName = (typeof contenderNames)[number];

/** The choices of `--contenders`. The situations and the busy rows have their own, of which some have the same name and settings. */
export const allContenderNames = [
  ...new Set([...contenderNames, ...situationContenderNames, ...busyContenderNames]),
] as const;
export type AnyContenderName = (typeof allContenderNames)[number];

export interface Contender {
  readonly title: string;
  /** Null for PostgreSQL's own slot synchronization. */
  readonly agent: 'slotkeeper' | 'patroni' | null;
  /** For slotkeeper; `manage` by default. */
  readonly ha?: 'observe' | 'manage';
  /** The cluster settings that differ from the defaults. */
  readonly dcs: Readonly<Record<string, unknown>>;
}

export const contenders: Readonly<Record<ContenderName, Contender>> = {
  observe: { title: 'observe', agent: 'slotkeeper', ha: 'observe', dcs: {} },
  slotkeeper: { title: 'manage', agent: 'slotkeeper', dcs: {} },
  'slotkeeper-fast': { title: 'manage, fastest', agent: 'slotkeeper', dcs: fastestSettings.slotkeeper },
  patroni: { title: 'Patroni', agent: 'patroni', dcs: {} },
  'patroni-fast': { title: 'Patroni, fastest', agent: 'patroni', dcs: fastestSettings.patroni },
  native: { title: 'native', agent: null, dcs: {} },
};
