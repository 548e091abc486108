// What `slotkeeper status` shows the operator, with the steps as values.

import { headlineOf } from '../../../src/agent/plan/assessment-words.ts';
import { assess, type ClusterHealth, concernsBesideOutlook } from '../../../src/cluster/assessment.ts';
import type { Concern } from '../../../src/cluster/concern.ts';
import { type Finding, findingOfConcern, merged } from '../../../src/commands/doctor/checkup.ts';
import { repeatsLoss, repeatsOutlook } from '../../../src/commands/status/repeats.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { type Hint, type Step, stepsOf, textOf, wordsOfStep } from '../../../src/domain/hints/hint.ts';
import { example } from '../../../src/domain/hints/steps.ts';
import type { LeadWorld } from '../lead/lead-world.ts';
import { hasAgent } from './by-hand.ts';

export interface Printed {
  readonly health: ClusterHealth;
  readonly headline: string;
  readonly findings: readonly Finding[];
  /** From the top of the output to its end. */
  readonly steps: readonly Step[];
}

export function readStatus(world: LeadWorld, keys: ClusterKeys): Printed {
  const assessment = assess(keys);
  const headline = headlineOf(assessment).join(' ');
  const concerns = concernsBesideOutlook(assessment).filter(
    (concern) => !repeatsLoss(keys, concern) && !repeatsOutlook(keys, concern),
  );
  const own = concerns.filter(({ isReported }) => isReported !== true).map(findingOfConcern);
  const findings = merged([...own, ...reportedFindings(world, concerns)]);
  const errors = findings.filter(({ state }) => state === 'error');
  const ordered = [...errors, ...findings.filter((finding) => !errors.includes(finding))];
  const steps = [...stepsInHeadline(headline, assessment.concerns), ...ordered.flatMap(({ fix }) => stepsOf(fix))];
  return { health: assessment.health, headline, findings: ordered, steps };
}

/** `status` asks each agent that reports a problem for its problems. */
function reportedFindings({ members }: LeadWorld, concerns: readonly Concern[]): readonly Finding[] {
  return members
    .filter((member) => hasAgent(member) && concerns.some((each) => each.isReported && each.member === member.name))
    .flatMap(({ name, agent }) =>
      (agent?.turn?.plan.problems ?? []).map(({ code, severity, what, fix }): Finding => ({
        member: name,
        subject: code,
        state: severity,
        found: what,
        fix,
      })),
    );
}

/** The headline is text. Its steps are those of the concerns whose words it contains. */
function stepsInHeadline(headline: string, concerns: readonly Concern[]): readonly Step[] {
  const placeOf = (step: Step): number => headline.indexOf(wordsOf(step).replace(/^run |^./, ''));
  return concerns
    .flatMap(({ fix }) => stepsOf(fix))
    .filter((step) => placeOf(step) >= 0)
    .sort((a, b) => placeOf(a) - placeOf(b));
}

export function wordsOf(step: Step): string {
  if (step.command !== null) return wordsOfStep(step);
  const byHand = example as unknown as Readonly<Record<string, (member: string | null) => Hint>>;
  return byHand[step.name]!(step.member).words;
}

/** The whole of it, for the end of a story. */
export function linesOf({ health, headline, findings }: Printed): readonly string[] {
  const lines = findings.map(
    ({ member, subject, found, fix }) =>
      `! ${member ?? 'cluster'}: ${subject}: ${found}; hint: ${textOf(fix) ?? 'none'}`,
  );
  return [headline, `Health: ${health}`, ...lines];
}
