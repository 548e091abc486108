import { lacksVotes } from '../../../src/cluster/quorum.ts';
import { parseCommitRule, restrictedTo } from '../../../src/domain/commit-rule.ts';
import { lacksQuorumOfVotes } from '../../../src/manage/plan/quorum-votes.ts';
import { possiblePromises, provenRule, quorumAfter } from '../../../src/manage/view/quorum-proof.ts';
import { repliesAfter } from '../../../src/manage/view/replies.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';
import { basicLease } from './lease-mutants.ts';

export const quorumMutants: readonly LeadMutant[] = [
  {
    name: 'quorum: a standby leads without votes',
    scene: 'quorumLost',
    finds: ['lost write'],
    breaks: () => {
      replace(lacksVotes, () => () => null);
    },
  },
  {
    name: 'quorum: bids from before the key was taken are enough',
    scene: 'quorumBidOutdated',
    finds: ['lost write'],
    breaks: () => {
      basicLease();
      replace(lacksQuorumOfVotes, () => () => null);
    },
  },
  {
    name: 'quorum: the key promises a setting before it holds for earlier commits',
    scene: 'quorumShrinks',
    finds: ['overlap'],
    breaks: () => {
      replace(
        provenRule,
        () =>
          ({ local }) =>
            parseCommitRule(local.look?.settings.synchronousStandbyNames ?? ''),
      );
    },
  },
  {
    name: 'quorum: the setting changes before the key',
    scene: 'quorumChanges',
    finds: ['overlap'],
    breaks: () => {
      replace(possiblePromises, () => () => []);
    },
  },
  {
    name: 'quorum: standbys outside the key are assumed not to acknowledge',
    scene: 'quorumChanges',
    finds: ['overlap'],
    breaks: () => {
      replace(
        restrictedTo,
        (real) =>
          ({ count }, names) =>
            real({ count, names }, names),
      );
    },
  },
  {
    name: 'quorum: the key outlasts ALTER SYSTEM',
    scene: 'quorumOverruled',
    finds: ['outcome'],
    breaks: () => {
      replace(quorumAfter, (real) => (...given) => ({ ...real(...given), isBreached: false }));
    },
  },
  {
    name: 'quorum: the state streaming is believed',
    scene: 'synchronousOneSilent',
    finds: ['outcome'],
    breaks: () => {
      replace(repliesAfter, () => () => new Map());
    },
  },
];
