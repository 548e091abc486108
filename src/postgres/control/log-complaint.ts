import { printable } from '../../base/printable.ts';
import { redact } from '../../base/redact.ts';

/** The severity and the text of a message, in the formats `jsonlog`, `csvlog` and `stderr`. */
const formats = [
  /"error_severity":"(\w+)".*?"message":"((?:\\.|[^"\\])*)"/,
  /^\d{4}-\d\d-\d\d .*?,(LOG|WARNING|ERROR|FATAL|PANIC),\w{5},"((?:""|[^"])*)/,
  /\b([A-Z]{3,9}): {2}(?:[0-9A-Z]{5}: )?(.*)/,
];

/** These end one session or one stream, not the server. */
const ofSession =
  /^(the database system is|terminating |connection to client|could not (connect to|receive data from|start WAL streaming)|(streaming replication receiver|no pg_hba\.conf entry|pg_hba\.conf rejects|sorry, too many|too many connections|remaining connection slots))|authentication failed|^(role|database) ".*" (does not exist|is not)/;
/** The agent's own first login can be refused for this option. */
const ofOwnLogin = /parameter "event_triggers"$/;
const runBegins = /^starting PostgreSQL|^database system is ready to accept/;
const startupFailed = /^startup process \(PID \d+\) exited/;
const killed = /\(PID \d+\) was terminated by signal/;

interface Message {
  readonly severity: string;
  readonly text: string;
}

function messageIn(line: string): Message | null {
  for (const [at, format] of formats.entries()) {
    const [, severity, text] = format.exec(line) ?? [];
    if (severity !== undefined && text !== undefined)
      return {
        severity,
        text: at === 0 ? text.replaceAll(/\\(["\\/])/g, '$1') : at === 1 ? text.replaceAll('""', '"') : text,
      };
  }
  return null;
}

const isOfSession = ({ severity, text }: Message): boolean =>
  severity === 'FATAL' && (ofSession.test(text) || ofOwnLogin.test(text));

/**
 * The message that explains why a server has exited, from the end of its log; null = there is none, as after a requested
 * shutdown. Without details and statements, which may contain data and secrets.
 */
export function complaintIn(log: string): string | null {
  const all = log.split('\n').flatMap((line) => messageIn(line) ?? []);
  const run = all
    .slice(all.findLastIndex(({ text }) => runBegins.test(text)) + 1)
    .filter((message) => /^(LOG|FATAL|PANIC)$/.test(message.severity) && !isOfSession(message));
  const failedAt = run.findLastIndex(({ text }) => startupFailed.test(text));
  // A postmaster that fails logs at most that it is shut down afterwards.
  const last = failedAt < 0 ? run.slice(-2) : run.slice(0, failedAt);
  const found =
    run.findLast(({ severity }) => severity === 'PANIC') ??
    last.findLast(({ severity }) => severity === 'FATAL') ??
    run.findLast(({ text }) => killed.test(text));
  return found === undefined ? null : printable(withoutSecrets(`${found.severity}: ${found.text}`)).slice(0, 300);
}

/** The end of a server's output for an error message, without the refusals of clients, statements and commands. */
export function excerptOf(log: string): string {
  const lines = log.split('\n').filter((line) => {
    const message = messageIn(line);
    return message === null || !(isOfSession(message) || /^(STATEMENT|QUERY)$/.test(message.severity));
  });
  return lines.map(withoutSecrets).join('\n').trim().slice(-2_000);
}

/** A shell command may contain a secret in any form. */
function withoutSecrets(line: string): string {
  return redact(line.replace(/(_command"?(?: changed to)?) ".*"/, '$1 "***"').replace(/(command was:) .*/, '$1 ***'));
}
