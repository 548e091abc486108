import { sizeText } from '../base/size.ts';

/** What would make the promotion of a standby fail, or discard commits that it has received. */
export type PromotionObstacle =
  /** Replay has paused at a record of a primary that ran with a higher value. */
  | { readonly kind: 'limit'; readonly setting: string; readonly value: number; readonly needed: number }
  | { readonly kind: 'recovery_target'; readonly setting: string; readonly isPaused: boolean }
  | { readonly kind: 'command'; readonly setting: string; readonly program: string }
  | { readonly kind: 'catalogs'; readonly database: string; readonly message: string }
  /** Paths are relative to the data directory. */
  | { readonly kind: 'disk'; readonly path: string; readonly neededBytes: number }
  | { readonly kind: 'missing' | 'denied'; readonly path: string };

/** Whether a promotion is sure to end the server. One at a recovery target is what a point-in-time recovery wants. */
export function endsServer(obstacle: PromotionObstacle): boolean {
  return obstacle.kind === 'recovery_target' ? !obstacle.isPaused : ['limit', 'command'].includes(obstacle.kind);
}

export function obstacleText(obstacle: PromotionObstacle): string {
  switch (obstacle.kind) {
    case 'limit':
      return `replay is paused, and a promotion would shut the server down: ${obstacle.setting} is ${obstacle.value}, and the primary's WAL requires ${obstacle.needed}`;
    case 'recovery_target':
      return obstacle.isPaused
        ? `${obstacle.setting} is set and replay is paused, so a promotion would discard later commits`
        : `${obstacle.setting} is set, and a promotion before that target would shut the server down`;
    case 'command':
      return `the server cannot execute ${obstacle.program}, so ${obstacle.setting} would end it during a promotion`;
    case 'catalogs':
      return `the database ${obstacle.database} is not usable: ${obstacle.message}`;
    case 'disk':
      return `the file system of ${obstacle.path} has less than ${sizeText(obstacle.neededBytes)} free, or no free inodes`;
    case 'missing':
      return obstacle.path.startsWith('pg_tblspc/')
        ? `the files of the tablespace ${obstacle.path} are missing`
        : `${obstacle.path} is missing in the data directory`;
    case 'denied':
      return `the server's user lacks a permission for ${obstacle.path} in the data directory`;
  }
}
