import { basename } from 'node:path';
import { shell, typed } from '../../../base/command.ts';
import type { CommandLine } from '../../../postgres/settings.ts';
import type { Finding } from '../checkup.ts';

/** Patroni does not promote if it cannot run `pre_promote`, so the hook must not be slotkeeper itself. */
export function hookFindings(member: string, prePromote: CommandLine | null): readonly Finding[] {
  if (prePromote === null || basename(prePromote[0]) !== 'slotkeeper') return [];
  const call = prePromote.map((word) => shell`${word}`.text).join(' ');
  const script = prePromote.includes('ready') ? `${call}; test $? -ne 1` : `${call} || true`;
  return [
    {
      member,
      subject: 'pre_promote',
      state: 'warning',
      found: 'it runs slotkeeper directly, so Patroni cannot promote this member if slotkeeper is removed or fails',
      fix: `set postgresql.pre_promote to ${typed(shell`sh -c ${script}`)}, and reload Patroni`,
    },
  ];
}
