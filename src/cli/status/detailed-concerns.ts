import { assess } from '../../cluster/assessment.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import { askMember } from '../../peer/member-rest.ts';
import { isAwaited } from '../../report/waits.ts';
import { merged, type Finding } from '../doctor/checkup.ts';
import { reportedFindings } from '../doctor/member-checkup.ts';

const answerTimeoutMs = 3_000;

/**
 * The concerns of the assessment, errors first. A member key has only the codes of problems, so their texts are asked of the
 * agents, and so is what an agent waits for while its server is not running.
 */
export async function detailedConcerns(
  keys: ClusterKeys,
  rest: RestAccess,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const shown = assess(keys)
    .concerns.filter(({ isReported }) => isReported !== true)
    .map(async (concern): Promise<readonly Finding[]> => {
      const member = concern.subject === 'server' ? keys.members.get(concern.member ?? '')?.value : null;
      const waits = member == null ? [] : await waitsOf(member, rest, signal);
      return [waits.length === 0 ? concern : { ...concern, found: `${concern.found}; waiting: ${waits.join('; ')}` }];
    });
  const reported = [...keys.members].flatMap(([name, { value }]) =>
    value?.extras == null ? [] : [reportedFindings(name, value, value.extras.problems, signal, rest)],
  );
  const all = merged((await Promise.all([...shown, ...reported])).flat());
  return all.toSorted((a, b) => Number(b.state === 'error') - Number(a.state === 'error'));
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
