import type { Evidence, PrimarySample, Reports } from './evidence.ts';
import { failed, notChecked, passed, worstOf, type Finding } from './finding.ts';

/** The agents need a moment to notice a new slot, so only an OK that has lasted for this many samples is a promise. */
export const promisingSamples = 3;

/** If the health was OK when a primary was last seen, its successor has every logical slot that it had. */
export function checkSlotsSurvive({ primaries = [] }: Evidence): Finding {
  const parts = primaries.flatMap((next, at): readonly Finding[] => {
    const before = primaries.slice(Math.max(0, at - promisingSamples), at);
    const last = before.at(-1);
    if (last === undefined || last.server === next.server) return [];
    const promises = ({ server, health }: PrimarySample): boolean => server === last.server && health === 'ok';
    if (before.length < promisingSamples || !before.every(promises)) return [];
    const owed = last.slots.filter((slot) => before.every(({ slots }) => slots.includes(slot)));
    const lost = owed.filter((slot) => !next.slots.includes(slot));
    return lost.length === 0
      ? [passed(`${next.server} has all ${owed.length} slots of ${last.server}`)]
      : [failed(`the health was OK, but ${next.server} lacks ${lost.join(', ')} of ${last.server}`)];
  });
  return worstOf(parts, 'no primary was replaced while the health was OK');
}

export function checkReportsAgree({ reports }: Evidence): Finding {
  if (reports === undefined) return notChecked('no agent of this version was in Consul and answered');
  const differences = differencesIn(reports);
  return differences.length === 0
    ? passed(`all report ${reports.status.health}`)
    : failed(`status reports ${reports.status.health}, but ${differences.join('; ')}`);
}

/** In what `doctor` differs from `status`. */
export function commandDifferences({ status, doctor }: Reports): readonly string[] {
  const unnamed = status.subjects.filter((subject) => !doctor.subjects.includes(subject));
  return [
    ...(doctor.health === status.health ? [] : [`doctor ${doctor.health}`]),
    ...(status.health !== 'ok' && doctor.subjects.length === 0 ? ['doctor has no finding'] : []),
    ...(unnamed.length === 0 ? [] : [`doctor omits ${unnamed.join(', ')}`]),
  ];
}

function differencesIn(reports: Reports): readonly string[] {
  const { status, page, metric, check } = reports;
  const { health } = status;
  const isWrong = health !== 'ok';
  // The check is also critical for a lost copy on its own member.
  const wanted = check?.hasLostCopy === true ? 'critical' : health === 'ok' ? 'passing' : health;
  const isRight = check === undefined || [wanted, ...(check.untilLasting ?? [])].includes(check.status);
  return [
    ...commandDifferences(reports),
    ...(page.health === health ? [] : [`the page ${page.health}`]),
    ...(page.hasTasks === isWrong ? [] : [`the page has ${page.hasTasks ? '' : 'no '}tasks`]),
    ...(metric === health ? [] : [`the metric ${metric}`]),
    ...(isRight ? [] : [`the Consul check is ${check.status}: ${check.output}`]),
  ];
}
