import type { Concern } from '../../cluster/concern.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import { askMember } from '../../peer/member-rest.ts';
import { isAwaited } from '../../report/changes/waits.ts';
import { findingOfConcern, type Finding } from '../doctor/checkup.ts';
import { noCertificates, reportedFindings } from '../doctor/member-checkup.ts';

const answerTimeoutMs = 3_000;

/**
 * The concerns in full. A member key has only the codes of problems, so their texts are asked of the agents, and so is what an agent
 * waits for while its server is not running. Never rejects.
 */
export async function detailedConcerns(
  keys: ClusterKeys,
  concerns: readonly Concern[],
  rest: RestAccess | undefined,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const shown = concerns
    .filter(({ isReported }) => isReported !== true)
    .map(findingOfConcern)
    .map(async (finding): Promise<readonly Finding[]> => {
      const member = finding.subject === 'server' ? keys.members.get(finding.member ?? '')?.value : null;
      const waits = member == null ? [] : await waitsOf(member, rest ?? noCertificates, signal);
      return [waits.length === 0 ? finding : { ...finding, found: `${finding.found}; waiting: ${waits.join('; ')}` }];
    });
  const reported = [...keys.members].flatMap(([name, { value }]) => {
    const codes = concerns.flatMap(({ member, subject, isReported }) =>
      isReported === true && member === name ? [subject] : [],
    );
    return value === null ? [] : [reportedFindings(name, value, codes, signal, rest)];
  });
  return (await Promise.all([...shown, ...reported])).flat();
}

/** Empty if the agent does not answer: the concern is then shown without this detail. */
async function waitsOf({ apiUrl }: Member, rest: RestAccess, signal: AbortSignal): Promise<readonly string[]> {
  if (apiUrl === null) return [];
  try {
    const asked = { method: 'GET', path: '', timeoutMs: answerTimeoutMs } as const;
    const { text } = await askMember({ ...rest, credentials: null }, apiUrl, asked, signal);
    const { holds } = (JSON.parse(text) as { slotkeeper: { holds: readonly Readonly<Record<string, unknown>>[] } })
      .slotkeeper;
    return holds.flatMap(({ subject, code, why }) =>
      typeof subject === 'string' && typeof why === 'string' && isAwaited(subject, code) ? [why] : [],
    );
  } catch {
    return [];
  }
}
