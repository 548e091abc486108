import { expect, test } from 'vitest';
import { chooseStep, type LocalData, type Relation } from '../../../../src/commands/rejoin/choose-step.ts';

const data = (relation: Relation, isRunning = false): LocalData => ({ kind: 'data', isRunning, relation });
const diverged = (obstacle: string | null): Relation => ({
  kind: 'diverged',
  discarded: { from: 0x5000n, commits: 2 },
  obstacle,
});

test.each<[string, LocalData, string, string]>([
  ['a running standby', data({ kind: 'follows' }, true), 'repoint', 'base_backup'],
  ['a stopped server', data({ kind: 'follows' }), 'follow', 'base_backup'],
  ['a diverged server', data(diverged(null), true), 'rewind', 'base_backup'],
  ['one that cannot be rewound', data(diverged('no hints')), 'refused', 'base_backup'],
  ['one whose WAL is gone', data({ kind: 'left_behind' }), 'refused', 'base_backup'],
  ['no data', { kind: 'empty' }, 'base_backup', 'base_backup'],
  ['an interrupted rewind', { kind: 'unfinished' }, 'base_backup', 'base_backup'],
  ['a completed rewind', { kind: 'rewound', isLeftBehind: false }, 'follow', 'base_backup'],
  ['one that lacks WAL', { kind: 'rewound', isLeftBehind: true }, 'refused', 'base_backup'],
])('the step for %s', (_what, local, usual, withRebuild) => {
  expect([chooseStep(local, false).kind, chooseStep(local, true).kind]).toEqual([usual, withRebuild]);
});
