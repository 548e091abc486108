import { describe, expect, test } from 'vitest';
import { complaintIn, excerptOf } from '../../../src/postgres/control/log-complaint.ts';

type Message = readonly [severity: string, text: string];

const formats = {
  stderr: ([severity, text]: Message) => `2026-01-01 10:00:00.000 UTC [71] ${severity}:  ${text}`,
  csvlog: ([severity, text]: Message) =>
    `2026-01-01 10:00:00.000 UTC,,,71,,6955.47,1,,2026-01-01 10:00:00 UTC,,0,${severity},XX000,"${text.replaceAll('"', '""')}",,,,,,,,,"","startup",,0`,
  jsonlog: ([severity, message]: Message) => JSON.stringify({ pid: 71, error_severity: severity, message }),
};

const ready: Message = ['LOG', 'database system is ready to accept read-only connections'];
const wrongSize = 'archive file "000000010000000000000003" has wrong size: 4096 instead of 16777216';
const startupExit: readonly Message[] = [
  ['FATAL', 'could not connect to the primary server: Connection refused'],
  ['LOG', 'startup process (PID 71) exited with exit code 1'],
  ['LOG', 'terminating any other active server processes'],
  ['FATAL', 'the database system is in recovery mode'],
  ['LOG', 'shutting down due to startup process failure'],
  ['LOG', 'database system is shut down'],
];

describe.each(Object.entries(formats))('the reason for an exit in %s', (_, format) => {
  const complaint = (...messages: readonly Message[]) => complaintIn(messages.map(format).join('\n'));

  test('is the message of the startup process, not of a session', () => {
    expect(complaint(ready, ['FATAL', wrongSize], ...startupExit)).toBe(`FATAL: ${wrongSize}`);
  });

  test('is a PANIC rather than its consequences', () => {
    const killed: Message = ['LOG', 'WAL writer process (PID 9) was terminated by signal 6: Aborted'];
    expect(complaint(ready, ['PANIC', 'No space left on device'], killed)).toBe('PANIC: No space left on device');
    expect(complaint(ready, killed)).toBe(`LOG: ${killed[1]}`);
  });

  test('is not taken from an earlier run, or from a refused client', () => {
    for (const refusal of [
      'password authentication failed for user "app"',
      'role "app" is not permitted to log in',
      'database "shop" is not currently accepting connections',
      'too many connections for role "app"',
      'unrecognized configuration parameter "event_triggers"',
      'permission denied to set parameter "event_triggers"',
    ])
      expect(complaint(['FATAL', wrongSize], ...startupExit, ready, ['FATAL', refusal])).toBeNull();
  });

  test('contains no command and no password', () => {
    const hook: Message = ['FATAL', 'recovery_end_command "tool -p hunter2": child process was terminated'];
    expect(complaint(hook, ...startupExit)).toBe('FATAL: recovery_end_command "***": child process was terminated');
    expect(complaint(['FATAL', 'invalid URI postgres://app:hunter2@db'])).not.toContain('hunter2');
  });
});

test('an excerpt keeps the cause of a failed start among many refused clients, and no secret', () => {
  const messages: readonly Message[] = [
    ['FATAL', wrongSize],
    ['DETAIL', 'The failed archive command was: tool -p hunter2'],
    ['STATEMENT', "ALTER ROLE app PASSWORD 'hunter2'"],
    ['LOG', 'parameter "restore_command" changed to "tool -p hunter2"'],
    ...Array.from({ length: 100 }, (): Message => ['FATAL', 'the database system is starting up']),
  ];
  const excerpt = excerptOf(messages.map(formats.stderr).join('\n'));
  expect(excerpt).toContain(wrongSize);
  expect(excerpt).not.toContain('hunter2');
});
