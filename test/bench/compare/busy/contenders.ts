import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { slotkeeperScript } from '../../../sandbox/cluster.ts';
import { agentOf } from '../../../suites/upgrade/agent-of.ts';
import type { Keeper } from '../../scale-pair.ts';

export const busyContenderNames = [
  'observe',
  'slotkeeper',
  'earlier-observe',
  'earlier-manage',
  'patroni',
  'native',
] as const;
export type BusyContenderName = (typeof busyContenderNames)[number];

export interface BusyContender {
  readonly title: string;
  readonly keeper: 'observe' | 'manage' | 'patroni' | 'native';
  /** It runs the build that `--earlier` names. */
  readonly isEarlier: boolean;
}

export const busyContenders: Readonly<Record<BusyContenderName, BusyContender>> = {
  observe: { title: 'observe', keeper: 'observe', isEarlier: false },
  slotkeeper: { title: 'manage', keeper: 'manage', isEarlier: false },
  'earlier-observe': { title: 'observe, earlier', keeper: 'observe', isEarlier: true },
  'earlier-manage': { title: 'manage, earlier', keeper: 'manage', isEarlier: true },
  patroni: { title: 'Patroni', keeper: 'patroni', isEarlier: false },
  native: { title: 'native', keeper: 'native', isEarlier: false },
};

/** The `bin.js` of a built checkout, or of a commit, which is built once. */
export async function earlierProgram(earlier: string): Promise<string> {
  if (!existsSync(earlier)) return agentOf(earlier);
  const program = resolve(earlier, 'dist/bin.js');
  if (!existsSync(program))
    throw new Error(`--earlier must name a commit or a built checkout, but ${program} does not exist`);
  return program;
}

export async function busyKeeperOf(name: BusyContenderName, earlier: string | null): Promise<Keeper> {
  const { keeper, isEarlier } = busyContenders[name];
  if (keeper === 'patroni' || keeper === 'native') return { kind: keeper };
  const program = isEarlier && earlier !== null ? await earlierProgram(earlier) : slotkeeperScript();
  return { kind: 'slotkeeper', program, ha: keeper };
}
