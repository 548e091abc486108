import type { Counts } from './tally.ts';
import type { Rule } from './violation.ts';

/** The number of histories in the usual sweeps: `seeds.test.ts` and `lead/lead-seeds.test.ts`. */
export const sweepSizes = { slots: 200, lead: 120 } as const;
export const sweepSizesInCi = { slots: 70, lead: 20 } as const;
type Sweep = keyof typeof sweepSizes;

/** In how many histories of a sweep the premise must occur. About a third of what is observed, as histories follow the agent. */
type Least = { readonly slots: number; readonly lead?: number } | { readonly slots?: number; readonly lead: number };

type Entry =
  | { readonly rule: Rule; readonly premise: string; readonly least: Least }
  /** Without a premise: every history puts it to the test. */
  | { readonly rule: Rule; readonly premise: null };

const table = {
  movesForward: { rule: 'S1', premise: 'a slot is advanced', least: { slots: 58, lead: 11 } },
  noAdvanceOnPrimary: { rule: 'S1', premise: 'a slot is advanced', least: { slots: 58, lead: 11 } },
  withinReplayed: { rule: 'S1', premise: 'an advance on a standby', least: { slots: 58, lead: 11 } },
  notPastConsumer: { rule: 'S1', premise: 'a copy is made or moved', least: { slots: 56, lead: 7 } },
  templateWithinLimit: { rule: 'S1', premise: 'a template is advanced', least: { slots: 34, lead: 9 } },
  onlyUnreadMoved: { rule: 'S1', premise: 'an idle slot is moved', least: { slots: 5 } },
  readyIsTrue: { rule: 'S2', premise: 'a verdict is ready', least: { slots: 61, lead: 9 } },
  publishedReadyIsTrue: { rule: 'S2', premise: 'ready in a member key', least: { slots: 53 } },
  noCreationOnStandby: { rule: 'S3', premise: 'a slot is created', least: { slots: 64, lead: 13 } },
  lossRecordedFirst: { rule: 'S3', premise: 'a lost slot is recreated', least: { slots: 7 } },
  lossRecorded: { rule: 'S3', premise: 'a consumer lost changes', least: { slots: 8 } },
  notedForRestore: { rule: 'S3', premise: 'a backup has old consumers', least: { slots: 1 } },
  nothingMissedAfterRestore: { rule: 'S3', premise: 'a slot is restored', least: { slots: 3 } },
  restoreLossRecorded: { rule: 'S3', premise: 'a restore loses a slot', least: { slots: 1 } },
  templateUnpublished: { rule: 'S4', premise: 'the primary has a template', least: { slots: 8 } },
  copiedFromTemplate: { rule: 'S4', premise: 'a slot is copied by SQL', least: { slots: 28, lead: 4 } },
  noDropInPause: { rule: 'S4', premise: 'a slot is dropped', least: { slots: 19, lead: 5 } },
  consumersOwnKept: { rule: 'S4', premise: 'a standby drops a copy', least: { slots: 6 } },
  ignoredKept: { rule: 'S4', premise: 'a standby drops a copy', least: { slots: 6 } },
  neededKept: { rule: 'S4', premise: 'a standby drops a copy', least: { slots: 6 } },
  onlyOwnDropped: { rule: 'S4', premise: 'a primary or physical drop', least: { slots: 14 } },
  declaredKept: { rule: 'S4', premise: 'a primary or physical drop', least: { slots: 14 } },
  markKept: { rule: 'S4', premise: 'a slot is marked', least: { slots: 1 } },
  ignoredUnmarked: { rule: 'S4', premise: 'a slot is marked', least: { slots: 1 } },
  onlyOwnSettingReset: { rule: 'S4', premise: 'a setting is reset', least: { slots: 2 } },
  noStandstill: { rule: 'S5', premise: 'a copy waits to move', least: { slots: 2 } },
  onlyLeaderWrites: { rule: 'S6', premise: 'a leader’s key is written', least: { slots: 65, lead: 40 } },
  onlyOnFitServer: { rule: 'S7', premise: 'a logical slot is made', least: { slots: 64, lead: 14 } },
  withinSlotLimit: { rule: 'S7', premise: 'a logical slot is made', least: { slots: 64, lead: 14 } },
  consumerNotAhead: { rule: 'S9', premise: 'writes begin with a consumer', least: { lead: 5 } },
  oneMethod: { rule: 'method', premise: 'a copy on 17 or later', least: { slots: 19 } },
  restartAllowed: { rule: 'restart', premise: 'a stop for a file copy', least: { slots: 28 } },
  gateAskedFor: { rule: 'gate', premise: 'the gate is set', least: { slots: 15 } },
  gateListsUsable: { rule: 'gate', premise: 'the gate lists a standby', least: { slots: 11 } },
  gateListsEnough: { rule: 'gate', premise: 'a standby is in service', least: { slots: 10 } },
  gateKeepsGrace: { rule: 'gate', premise: 'a listed standby is out', least: { slots: 2 } },
  physicalBeforeLogical: { rule: 'gate', premise: 'a consumer reads behind the gate', least: { slots: 1 } },
  noLoop: { rule: 'loop', premise: 'an action is repeated', least: { slots: 66 } },
  comesToRest: { rule: 'liveness', premise: 'the faults end', least: { slots: 66, lead: 40 } },
  waitEnds: { rule: 'liveness', premise: 'the operator is called', least: { lead: 10 } },
  staysAtRest: { rule: 'restless', premise: 'a cluster is left at rest', least: { lead: 2 } },
  onePrimary: { rule: 'two primaries', premise: 'the primary has changed', least: { lead: 15 } },
  noWriterEvicted: { rule: 'two primaries', premise: 'a leader is evicted', least: { lead: 3 } },
  noLostWrite: { rule: 'lost write', premise: 'writes begin after commits', least: { lead: 17 } },
  quorumOverlaps: { rule: 'overlap', premise: 'a synchronous mode is in effect', least: { lead: 11 } },
  noDivergedStandby: { rule: 'divergence', premise: 'streaming after a promotion', least: { lead: 33 } },
  rewoundToOneLine: { rule: 'divergence', premise: 'a server is rewound', least: { lead: 18 } },
  termListed: { rule: 'term', premise: 'writes begin in a term', least: { lead: 34 } },
  transitionAllowed: { rule: 'transition', premise: 'leadership changes state', least: { lead: 40 } },
  noCrash: { rule: 'bug', premise: null },
  noPanic: { rule: 'server', premise: null },
  sceneOutcome: { rule: 'outcome', premise: null },
} as const satisfies Record<string, Entry>;

export type Invariant = keyof typeof table;

/** Everything that the simulator checks. A history can fail only by one of these. */
export const invariants: Readonly<Record<Invariant, Entry>> = table;

/** The invariants that a sweep put to the test too rarely. `counts`: in how many of its `histories` each was checked. */
export function rarePremises(sweep: Sweep, counts: Counts, histories: number): readonly string[] {
  const share = Math.min(1, histories / sweepSizes[sweep]);
  return Object.entries(invariants).flatMap(([name, entry]) => {
    if (entry.premise === null) return [];
    const [times, least] = [counts.get(name) ?? 0, Math.floor(share * (entry.least[sweep] ?? 0))];
    return times < least ? [`${name}: "${entry.premise}" in ${times} histories; the minimum is ${least}`] : [];
  });
}
