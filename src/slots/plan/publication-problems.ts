import { inProse } from '../../base/command.ts';
import { listed } from '../../base/listed.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { hint } from '../../domain/hints/hint.ts';
import type { Site } from '../../domain/hints/site.ts';
import type { Problem } from '../../domain/problem.ts';
import { type PublicationCheck, skipsMissingPublicationsSince } from '../../domain/publications.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { Gap } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { findSlot } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { missingPublications } from '../view/publications.ts';
import { correctDeclaration } from './declaration-advice.ts';

/** Slots on the primary that wait for a publication, or cannot deliver because of one. */
export function publicationProblems(view: View, config: DynamicConfig, look: ServerLook): readonly Problem[] {
  return [...(look.publications ?? [])].flatMap(([name, check]) => {
    const { declared, tooNew, skipping } = check;
    const missing = missingPublications(look, name, config.slots.get(name)) ?? [];
    const exists = findSlot(look, name) !== undefined;
    const hasNone = exists && declared.length === 0 && skipping !== undefined;
    const lacking = missing.length > 0 || hasNone;
    return [
      ...(lacking
        ? [missingProblem(siteOf(view), config, look, name, check, missing)]
        : unreadableProblems(view, name, check)),
      ...(tooNew.length > 0 && exists ? [tooNewProblem(siteOf(view), name, check)] : []),
    ];
  });
}

/** The ranges of WAL that pgoutput has left out for want of a publication. */
export function publicationGaps(look: ServerLook): readonly Gap[] {
  return [...(look.publications ?? [])].flatMap(([slot, { database, gaps = [] }]) =>
    gaps.map(({ from, to, publications, isStartKnown }) => {
      const when = isStartKnown ? 'within that range' : 'since an unknown position, which may be before that range';
      const why = `pgoutput skipped any changes while the database ${inProse(database)} lacked ${inWords(publications)}, ${when}`;
      return { slot, from, to, why };
    }),
  );
}

/** `missing` is empty if the slot declares no publications and its database has none. */
function missingProblem(
  site: Site,
  config: DynamicConfig,
  look: ServerLook,
  slot: string,
  { database, skipping, dropped = [] }: PublicationCheck,
  missing: readonly string[],
): Problem {
  const exists = findSlot(look, slot) !== undefined;
  const lacks = `the database ${inProse(database)} lacks ${inWords(missing.length > 0 ? missing : dropped)}`;
  const isUnused = skipping === 'unused';
  const consequence =
    majorOf(look.versionNum) >= skipsMissingPublicationsSince
      ? `${isUnused ? 'a consumer would silently miss' : 'its consumer silently misses'} those changes`
      : 'its consumer fails at the next change';
  const remedy =
    missing.length === 0
      ? `${hints.slot_publication_missing.any}${dropped.length > 0 ? ', and declare it for the slot if it has a new name' : ''}`
      : hints.slot_publication_missing.declared(
          site,
          inWords(missing),
          correctDeclaration(config, slot, 'publications'),
        );
  const snapshot = exists ? '; if the slot has a consumer already, take a new snapshot of its tables afterwards' : '';
  return {
    code: 'slot_publication_missing',
    subject: slot,
    severity: exists && (missing.length > 0 || !isUnused) ? 'error' : 'warning',
    what: exists
      ? `the slot ${slot} cannot deliver: ${lacks}, so ${consequence}`
      : `the slot ${slot} is not created yet: ${lacks}`,
    fix: remedy + snapshot,
  };
}

function unreadableProblems(view: View, slot: string, { database, unreadable }: PublicationCheck): readonly Problem[] {
  if (unreadable === undefined) return [];
  return [
    {
      code: 'slot_publication_missing',
      subject: slot,
      severity: 'warning',
      what: `it is unknown whether the publications of the slot ${slot} exist: ${unreadable}`,
      fix: hints.slot_publication_missing.unreadable(siteOf(view), database),
    },
  ];
}

function tooNewProblem(site: Site, slot: string, { database, declared, tooNew }: PublicationCheck): Problem {
  // The server does not know which publications a consumer asks for.
  const ifGuessed =
    declared.length > 0
      ? ''
      : `if its consumer does not use ${inWords(tooNew)}, declare the slot with the publications that it uses; otherwise `;
  return {
    code: 'slot_predates_publication',
    subject: slot,
    severity: 'error',
    what: `the slot ${slot} cannot deliver: it has changes from before ${inWords(tooNew)} existed, and pgoutput fails on them`,
    fix: hint`${ifGuessed}${hints.slot_predates_publication(site, slot, database)}`,
  };
}

function inWords(publications: readonly string[]): string {
  if (publications.length === 0) return 'a publication';
  return `the publication${publications.length === 1 ? '' : 's'} ${listed(publications.map(inProse), 'and', 5)}`;
}
