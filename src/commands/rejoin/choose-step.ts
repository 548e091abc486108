// The least that makes the local data a standby of the primary.

import type { Lsn } from '../../domain/lsn.ts';

/** The WAL that only the local data has. */
export interface Discarded {
  /** Null = the timelines do not show where it begins. */
  readonly from: Lsn | null;
  /** Null = the WAL could not be read. */
  readonly commits: number | null;
}

/** How the local WAL relates to the primary's. */
export type Relation =
  | { readonly kind: 'follows' }
  /** It has not diverged, but the primary has removed the WAL that comes next, and there is no `restore_command`. */
  | { readonly kind: 'left_behind' }
  /** `obstacle`: why pg_rewind must not be used; null = it may. */
  | { readonly kind: 'diverged'; readonly discarded: Discarded; readonly obstacle: string | null };

export type LocalData =
  | { readonly kind: 'empty' }
  /** The remains of an interrupted rewind or base backup. */
  | { readonly kind: 'unfinished' }
  /** A rewind is complete, and the server has not been started since. `isLeftBehind`: it needs WAL that is gone. */
  | { readonly kind: 'rewound'; readonly isLeftBehind: boolean }
  | { readonly kind: 'data'; readonly isRunning: boolean; readonly relation: Relation };

export type Step =
  | { readonly kind: 'repoint' | 'follow' }
  | { readonly kind: 'rewind'; readonly discarded: Discarded }
  /** `discarded` null = the data has no WAL of its own. */
  | { readonly kind: 'base_backup'; readonly replacesData: boolean; readonly discarded: Discarded | null }
  | { readonly kind: 'refused'; readonly why: string; readonly discarded: Discarded | null };

export const walIsGone = 'the primary has removed WAL that this server needs';

export function chooseStep(local: LocalData, isRebuildAsked: boolean): Step {
  if (local.kind === 'empty' || local.kind === 'unfinished')
    return { kind: 'base_backup', replacesData: false, discarded: null };
  if (local.kind === 'rewound') {
    if (isRebuildAsked) return { kind: 'base_backup', replacesData: true, discarded: null };
    return local.isLeftBehind ? { kind: 'refused', why: walIsGone, discarded: null } : { kind: 'follow' };
  }
  const { relation } = local;
  const discarded = relation.kind === 'diverged' ? relation.discarded : null;
  if (isRebuildAsked) return { kind: 'base_backup', replacesData: true, discarded };
  switch (relation.kind) {
    case 'follows':
      return { kind: local.isRunning ? 'repoint' : 'follow' };
    case 'left_behind':
      return { kind: 'refused', why: walIsGone, discarded };
    case 'diverged':
      return relation.obstacle === null
        ? { kind: 'rewind', discarded: relation.discarded }
        : { kind: 'refused', why: `it has diverged, and ${relation.obstacle}`, discarded };
  }
}
