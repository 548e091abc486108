import { NEVER } from 'rxjs';
import { watchClockJumps } from '../../../src/agent/watch/clock-jumps.ts';
import { nextStep } from '../../../src/manage/lifeline/decision.ts';
import { abdicatesBecause, brokenBecause } from '../../../src/manage/plan/broken.ts';
import { answeringServer } from '../../../src/turn/health.ts';
import { freshLook } from '../../../src/turn/select.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const livenessMutants: readonly LeadMutant[] = [
  {
    name: 'L15: a broken leader keeps the lock',
    scene: 'leaderBroken',
    finds: ['outcome'],
    breaks: () => {
      replace(brokenBecause, () => () => null);
    },
  },
  {
    name: 'L15: releasing the lock needs a readable data directory',
    scene: 'brokenLeaderForcedOut',
    finds: ['outcome'],
    breaks: () => {
      replace(abdicatesBecause, (real) => (view) => (view.local.disk === null ? null : real(view)));
    },
  },
  {
    name: 'L15: a server that refuses its agent counts as down',
    scene: 'loginsRefused',
    finds: ['outcome'],
    breaks: () => {
      replace(answeringServer, () => freshLook);
    },
  },
  {
    name: 'L1: only the lifeline notices that the clock was set ahead',
    scene: 'clockSetAhead',
    finds: ['outcome'],
    breaks: () => {
      replace(watchClockJumps, () => () => NEVER);
    },
  },
  {
    name: 'L1: the lifeline does not wait for the agent of a working primary',
    scene: 'agentReturnsLate',
    finds: ['outcome'],
    breaks: () => {
      replace(nextStep, (real) => (now) => real({ ...now, fastFailover: true, isServerUnwell: true }));
    },
  },
];
