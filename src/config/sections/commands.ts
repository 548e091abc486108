import type { CommandLine, ControlSettings } from '../../postgres/settings.ts';
import { child, object, optional, refuse, setting, transform, unused, type Field } from '../field.ts';

const allowed = 'a shell command, or a list: program, arguments';

/** A text is a line for the shell; a list is a program and its arguments, without a shell. */
const command: Field<CommandLine> = (value, place) => {
  if (typeof value === 'string' && value.trim() !== '') return ['/bin/sh', '-c', value];
  if (!Array.isArray(value)) return refuse(place, 'type', value, allowed);
  const words = value.filter((word): word is string => typeof word === 'string');
  const [program = '', ...rest] = words;
  return program === '' || words.length < value.length ? refuse(place, 'value', value, allowed) : [program, ...rest];
};

// `restart` is not used: a file copy writes files between the stop and the start.
const declaration = object(
  {
    start: setting(
      'a command that starts the server instead of `pg_ctl`, e.g. through systemd',
      optional(command, null),
      {
        allowed,
      },
    ),
    stop: setting('a command that stops the server; set both `start` and `stop`', optional(command, null), { allowed }),
    restart: unused,
  },
  'refuse',
);

/**
 * `postgresql.commands`, slotkeeper's own: for servers that are not started by `pg_ctl`, such as systemd units. Start
 * and stop come together.
 */
export const commandsSection: Field<ControlSettings | null> = optional(
  transform(declaration, ({ start, stop }, place) => {
    const together = `${allowed}; start and stop must be set together`;
    if (start === null) return refuse(child(place, 'start'), 'missing', null, together);
    if (stop === null) return refuse(child(place, 'stop'), 'missing', null, together);
    return { kind: 'commands' as const, start, stop };
  }),
  null,
);
