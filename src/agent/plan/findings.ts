import { onceForEach } from '../../base/once.ts';
import { assess } from '../../cluster/assessment.ts';
import { kindOfConcern } from '../../cluster/concern-kinds.ts';
import { type AlertKind, kindOfProblem, kindOfVerdict } from '../../domain/alert-kind.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Problem } from '../../domain/problem.ts';
import { isExcluded, type SlotVerdict } from '../../domain/slot.ts';
import type { View } from '../../turn/view.ts';
import { assessmentOfView } from './outlook.ts';

/** One thing that is wrong, as the alarm needs it. */
export interface Finding {
  /** The same while it lasts, whatever its reason and its figures. */
  readonly id: string;
  readonly kind: AlertKind;
  readonly status: 'warning' | 'critical';
}

/** All that keeps `checkStatus` from passing: the cluster's concerns, and what only this agent knows. */
export function findingsOf(view: View, problems: readonly Problem[]): readonly Finding[] {
  const { name } = view.self;
  const { keys } = view.consul;
  const isBlind = keys === null || assessmentOfView(view).health === 'unknown';
  const lacksConsul = isBlind || view.session.kind !== 'held';
  return [
    ...(isBlind ? [] : concernFindings(keys)),
    ...view.verdicts.flatMap((found) => slotFindings(name, found)),
    ...problems.map(({ code }): Finding => ({ id: idOf(name, code), kind: kindOfProblem(code), status: 'warning' })),
    ...(lacksConsul ? [{ id: idOf(name, 'Consul'), kind: 'unchecked', status: 'warning' } as const] : []),
  ];
}

/** Each slot has its own time, so that a series of new slots is not taken for one that never gets ready. */
const concernFindings = onceForEach((keys: ClusterKeys): readonly Finding[] =>
  assess(keys).concerns.flatMap((concern) => {
    const { member, subject, names = [''], isCritical } = concern;
    const kind = kindOfConcern(concern, keys);
    const status = isCritical === true ? 'critical' : 'warning';
    return names.map((name): Finding => ({ id: idOf(member, subject, name), kind, status }));
  }),
);

function slotFindings(member: string, found: SlotVerdict): readonly Finding[] {
  const { slot, verdict } = found;
  if (verdict.kind === 'ready' || isExcluded(found)) return [];
  const status = verdict.kind === 'lost' ? 'critical' : 'warning';
  return [{ id: idOf(member, 'slots', slot), kind: kindOfVerdict(verdict), status }];
}

function idOf(member: string | null, subject: string, name = ''): string {
  return `${member ?? ''}/${subject}/${name}`;
}
