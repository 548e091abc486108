import { describeError } from '../../base/errors.ts';
import { isRebuilding } from '../../cluster/progress.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { Key, Member } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import { versionText } from '../../domain/version.ts';
import { askMember } from '../../peer/member-rest.ts';
import { redact } from '../../report/redact.ts';
import { findingOf, slotFinding, type Finding } from './checkup.ts';

/** A member that does not answer must not keep a person waiting. */
const answerTimeoutMs = 3_000;
const mostProblems = 100;
const noCertificates = { insecure: false, caFile: null, certFile: null, keyFile: null, keyPassword: null };

/**
 * What is known of a member from its key. The key has only the codes of its problems; their words are asked of its REST
 * interface. Never rejects: a member that does not answer is a finding.
 */
export async function memberFindings(
  name: string,
  key: Key<Member>,
  signal: AbortSignal,
  rest?: RestAccess,
): Promise<readonly Finding[]> {
  const about = (subject: string, state: Finding['state'], found: string, fix: string | null = null): Finding => ({
    ...{ member: name, subject, state, found, fix },
  });
  const { value: member, problem } = key;
  if (member === null) return [about('key', 'error', problem ?? 'the key cannot be read')];
  if (member.extras === null) {
    const fix = 'start slotkeeper agent on that member; until then its slots are not protected';
    return [about('agent', 'warning', 'no slotkeeper agent: another tool wrote its key', fix)];
  }
  const { agentVersion, serverVersionNum, upstream, primarySlotName, problems } = member.extras;
  const version =
    serverVersionNum === null ? 'PostgreSQL of unknown version' : `PostgreSQL ${versionText(serverVersionNum)}`;
  const runs = member.state === 'running';
  const isWell = runs || isRebuilding(key);
  return [
    key.session === null
      ? about('agent', 'error', 'its session has expired', 'start the agent there')
      : about('agent', 'ok', `slotkeeper ${agentVersion}`),
    about(
      'server',
      isWell ? 'ok' : 'error',
      `${version}, ${member.role}, ${member.state}`,
      isWell ? null : 'see its log',
    ),
    ...(member.role === 'replica' && runs ? [streamFinding(name, upstream, primarySlotName)] : []),
    ...(await reportedFindings(name, member, problems, signal, rest)),
    slotFinding(name, [...member.slots.values()]),
  ];
}

function streamFinding(member: string, upstream: string | null, slot: string | null): Finding {
  const through = slot === null ? 'without a physical slot' : `through the slot ${slot}`;
  const found = upstream === null ? `its upstream member is unknown` : `from ${upstream}, ${through}`;
  const fix =
    upstream === null ? "check its primary_conninfo, which must use the address in the upstream's member key" : null;
  return { member, subject: 'stream', state: upstream === null ? 'warning' : 'ok', found, fix };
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
      fix: `on the host of ${name}: \`slotkeeper doctor\``,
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
  return problems.slice(0, mostProblems);
}

function isProblem(value: unknown): value is Problem {
  if (typeof value !== 'object' || value === null) return false;
  const { code, severity, what, fix } = value as Readonly<Record<string, unknown>>;
  const isWord = typeof code === 'string' && typeof what === 'string';
  return isWord && (severity === 'error' || severity === 'warning') && (fix === null || typeof fix === 'string');
}
