import { exitCodes, type ExitCode } from '../exit-code.ts';
import { askEach, chooseMembers, meant, type RoleWord } from '../members/members.ts';
import { withNamedMembers, type NamedMembers } from '../members/named-members.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface ReloadOptions extends NamedMembers {
  readonly role: RoleWord;
  readonly force: boolean;
}

const replyMs = 30_000;

/** `slotkeeper reload`: members read their configuration again, and PostgreSQL with them. */
export function reload(options: ReloadOptions, terminal: Terminal): Promise<ExitCode> {
  return withNamedMembers(options, terminal, async (reading, names) => {
    const members = chooseMembers(reading.keys, names, options.role);
    if (!(await meant(reading, members, { action: 'reload', force: options.force }, terminal)))
      return exitCodes.failure;
    return askEach(
      reading,
      members,
      {
        action: 'reload',
        request: () => ({ method: 'POST', path: '/reload', timeoutMs: replyMs }),
        success: ({ status }, name) => {
          if (status === 200) return `No changes to apply on member ${name}`;
          return status === 202 ? `Success: reload request received for member ${name}` : null;
        },
      },
      terminal,
    );
  });
}
