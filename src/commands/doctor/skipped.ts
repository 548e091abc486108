import { printable } from '../../base/printable.ts';
import type { ServerLook } from '../../domain/server.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { adviceLines } from '../terminal/advice-lines.ts';

/** A check that `doctor` could not make. It has neither passed nor failed, and does not affect the exit status. */
export interface SkippedCheck {
  readonly subject: string;
  readonly why: string;
  /** How to get the check made; null = another finding or the reason says so. */
  readonly fix: string | null;
}

/** Receives each check that is skipped. */
export type Skip = (check: SkippedCheck) => void;

export const ignoreSkipped: Skip = () => undefined;

/** The checks that need this member's server, or a shell on another member's host. */
export function skippedIn({ self, local, consul }: View): readonly SkippedCheck[] {
  const others = [...(consul.keys?.members.keys() ?? [])].filter((name) => name !== self.name).sort();
  const server = {
    subject: 'settings, privileges, slots, archiving, subscriptions',
    why: `PostgreSQL on ${self.name} could not be queried`,
    fix: null,
  };
  const hosts = {
    subject: `the hosts of ${others.join(', ')}`,
    why: 'only what their agents report is known here, not their files, tokens or Consul agents',
    fix: 'run `slotkeeper doctor` on each of them',
  };
  const look = freshLook(local);
  return [...(look === null ? [server] : unmadeChecksIn(look)), ...(others.length === 0 ? [] : [hosts])];
}

/** The checks of a running server that have no result. */
export function unmadeChecksIn(look: ServerLook): readonly SkippedCheck[] {
  const whys = new Map<string, string>();
  if (look.role === 'standby' && look.promotionObstacles === undefined)
    whys.set('promotion', 'the check has not ended in time');
  if (look.role === 'standby' && look.loginRefusals === undefined)
    whys.set('consumer logins', 'no consumer has been seen streaming from the primary');
  for (const { subject, why } of look.unmadeChecks ?? []) whys.set(subject, why);
  return [...whys].map(([subject, why]) => ({ subject, why, fix: null }));
}

export function skippedLines(skipped: readonly SkippedCheck[]): readonly string[] {
  if (skipped.length === 0) return [];
  return [
    'Not checked',
    ...skipped.flatMap(({ subject, why, fix }) => [
      `  skipped ${printable(`${subject}: ${why}`)}`,
      ...(fix === null ? [] : adviceLines('          to check: ', fix, { columns: null })),
    ]),
  ];
}
