import { describeError } from '../../base/errors.ts';
import { fixInRunbook } from '../../cluster/outlook-fixes.ts';
import { replicationStateIn } from '../../cluster/silent-standbys.ts';
import { verdictsOn } from '../../cluster/slot-table.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import type { Hint } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { versionText } from '../../domain/version.ts';
import { askMember } from '../../peer/member-rest.ts';
import { redact } from '../../base/redact.ts';
import { findingOf, slotFinding, type Finding } from './checkup.ts';

/** A member that does not answer must not keep a person waiting. */
const answerTimeoutMs = 3_000;
/** Several for each of a thousand slots. */
const mostProblems = 5_000;
export const noCertificates: RestAccess = {
  credentials: null,
  insecure: false,
  caFile: null,
  certFile: null,
  keyFile: null,
  keyPassword: null,
};

/** What is in order on another member by its key, unless the assessment contradicts it. */
export function memberFindings(keys: ClusterKeys, name: string): readonly Finding[] {
  const { session = null, value: member = null } = keys.members.get(name) ?? {};
  if (session === null || member?.extras == null) return [];
  const ok = (subject: string, found: string): Finding => ({ member: name, subject, state: 'ok', found, fix: null });
  const { agentVersion, serverVersionNum, upstream, primarySlotName, problems } = member.extras;
  const version =
    serverVersionNum === null ? 'PostgreSQL of unknown version' : `PostgreSQL ${versionText(serverVersionNum)}`;
  const through = primarySlotName === null ? 'without a physical slot' : `through the slot ${primarySlotName}`;
  const streams = upstream !== null && replicationStateIn(keys, name) === 'streaming';
  const slots = slotFinding(keys, name, verdictsOn(keys, name), problems);
  return [
    ok('agent', `slotkeeper ${agentVersion}`),
    ok('server', `${version}, ${member.role}, ${member.state}`),
    ...(streams ? [ok('stream', `from ${upstream}, ${through}`)] : []),
    // A server that is down reports no slots.
    ...(member.state === 'running' && slots.state === 'ok' ? [slots] : []),
  ];
}

/** The present problems of a member, in the words of its agent. `codes`: the problems in its key. */
export async function reportedFindings(
  name: string,
  { apiUrl }: Member,
  codes: readonly string[],
  signal: AbortSignal,
  rest?: RestAccess,
): Promise<readonly Finding[]> {
  if (codes.length === 0) return [];
  try {
    if (apiUrl === null) throw new Error('its key has no api_url');
    const problems = await askForProblems(apiUrl, signal, rest);
    return problems.map((problem) => findingOf(name, problem));
  } catch (error) {
    // Without the agent's answer the severity is not known, so an error is assumed.
    return codes.map((code) => ({
      member: name,
      subject: code,
      state: 'error',
      found: `its agent reports ${code}, but did not answer a request for details: ${redact(describeError(error))}`,
      fix: fixInRunbook(code),
    }));
  }
}

/** The problems in a member's own words (`GET /patroni`). Rejects when it does not answer, or with something else. */
async function askForProblems(apiUrl: string, signal: AbortSignal, rest?: RestAccess): Promise<readonly Problem[]> {
  // Reading needs no password, so none is sent.
  const access = { ...(rest ?? noCertificates), credentials: null };
  const { text } = await askMember(access, apiUrl, { method: 'GET', path: '', timeoutMs: answerTimeoutMs }, signal);
  const body = JSON.parse(text) as { readonly slotkeeper?: { readonly problems?: unknown } } | null;
  const problems = body?.slotkeeper?.problems;
  if (!Array.isArray(problems) || !problems.every(isProblem)) throw new Error(`no slotkeeper answers at ${apiUrl}`);
  return problems
    .slice(0, mostProblems)
    .map((problem) => ('hint' in problem && isHint(problem.hint) ? { ...problem, fix: problem.hint } : problem));
}

/** Agents up to 0.3.0 send only the text. */
function isHint(value: unknown): value is Hint {
  const { words, steps } = (value ?? {}) as Readonly<Record<string, unknown>>;
  const isStep = (one: unknown): boolean => {
    const { command, risk, member, database } = (one ?? {}) as Readonly<Record<string, unknown>>;
    return [command, risk, member, database].every((field) => field === null || typeof field === 'string');
  };
  return typeof words === 'string' && Array.isArray(steps) && steps.every(isStep);
}

function isProblem(value: unknown): value is Problem {
  if (typeof value !== 'object' || value === null) return false;
  const { code, severity, what, fix } = value as Readonly<Record<string, unknown>>;
  const isWord = typeof code === 'string' && typeof what === 'string';
  return isWord && (severity === 'error' || severity === 'warning') && (fix === null || typeof fix === 'string');
}
