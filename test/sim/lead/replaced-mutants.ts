import { supportsCandidate } from '../../../src/cluster/quorum.ts';
import { replacedBecause } from '../../../src/cluster/sync.ts';
import { ownVote } from '../../../src/manage/plan/quorum-votes.ts';
import { replacedDataBecause } from '../../../src/manage/plan/replaced-data.ts';
import { withListedData } from '../../../src/manage/plan/sync-data.ts';
import { replacedStandbysAfter } from '../../../src/manage/view/replaced-standbys.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const replacedMutants: readonly LeadMutant[] = [
  {
    name: 'replaced data: identifiers are not compared',
    scene: 'standbyCopiedLately',
    finds: ['lost write'],
    breaks: () => {
      replace(replacedBecause, (real) => (keys, name, found) => real(keys, name, { ...found, id: null }));
    },
  },
  {
    name: 'replaced data: positions are not compared',
    scene: 'standbyFromSnapshot',
    finds: ['lost write'],
    breaks: () => {
      replace(replacedBecause, (real) => (keys, name, found) => real(keys, name, { ...found, position: null }));
    },
  },
  {
    name: 'replaced data: it votes',
    scene: 'voterFromSnapshot',
    finds: ['lost write'],
    breaks: () => {
      replace(supportsCandidate, (real) => (_keys, voter, end, own) => real(null, voter, end, own));
      replace(ownVote, () => ({ memory }) => {
        const { ballot } = memory.lead;
        return ballot?.end == null ? null : { term: ballot.term, ...ballot.end };
      });
    },
  },
  {
    name: "replaced data: the leader's own data is not listed",
    scene: 'leaderFromSnapshot',
    finds: ['lost write'],
    breaks: () => {
      replace(withListedData, (real) => (view, sync) => {
        const data = [...(real(view, sync).data ?? [])].filter(([name]) => name !== sync.leader);
        return data.length === 0 ? sync : { ...sync, data: new Map(data) };
      });
    },
  },
  {
    name: 'replaced data: the holder of the leader key starts it as the primary',
    scene: 'leaderRestoredInPlace',
    finds: ['lost write'],
    breaks: () => {
      replace(replacedDataBecause, () => () => null);
    },
  },
  {
    name: 'replaced data: the leader never lists it again',
    scene: 'replacedAndListedAgain',
    finds: ['outcome'],
    breaks: () => {
      replace(replacedStandbysAfter, () => () => []);
    },
  },
];
