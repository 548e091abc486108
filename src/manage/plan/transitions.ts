import type { LeadershipState } from './states.ts';

/** The start of the log line when the leadership state changes; null = this change can't happen. */
type Sentences = Readonly<Record<LeadershipState, string | null>>;

// `{member}` is the member whose agent logs the line, `{leader}` the holder of the leader key.
const nobody = 'There is no leader';
const another = '{leader} is the leader';
const earlier = 'An earlier session of {member} holds the leader key';
const again = '{member} is the leader with a valid lease again';
const leads = '{member} is the leader';
const handsOver = '{member} is handing over, as requested';
const over = '{member} is no longer the leader';
const withoutConsul = '{member} remains the leader without Consul, with the consent of all other members';

/** From the row's state to the property's. The simulator checks every agent's turns against this table. */
export const transitions: Readonly<Record<LeadershipState, Sentences>> = {
  unknown: {
    ...{ unknown: null, vacant: nobody, following: another, earlier_run: earlier },
    // An agent creates its session only once Consul has answered.
    ...{ failsafe: null, leading: null, handing_over: null, deposed: null },
  },
  vacant: {
    ...{ unknown: null, vacant: null, following: another, earlier_run: earlier },
    ...{ failsafe: null, leading: leads, handing_over: handsOver, deposed: over },
  },
  following: {
    ...{ unknown: null, vacant: nobody, following: null, earlier_run: earlier },
    ...{ failsafe: null, leading: leads, handing_over: handsOver, deposed: over },
  },
  earlier_run: {
    ...{ unknown: null, vacant: nobody, following: another, earlier_run: null },
    ...{ failsafe: null, leading: leads, handing_over: handsOver, deposed: over },
  },
  failsafe: {
    ...{
      unknown: null,
      vacant: `${over}, and no other member is`,
      following: `${over}: ${another}`,
      earlier_run: over,
    },
    ...{ failsafe: null, leading: again, handing_over: handsOver, deposed: over },
  },
  leading: {
    ...{
      unknown: null,
      vacant: `${over}, and no other member is`,
      following: `${over}: ${another}`,
      earlier_run: over,
    },
    ...{ failsafe: withoutConsul, leading: null, handing_over: handsOver, deposed: over },
  },
  handing_over: {
    ...{ unknown: null, vacant: '{member} has handed over', following: `{member} has handed over: ${another}` },
    ...{ earlier_run: over, failsafe: withoutConsul, leading: '{member} remains the leader', handing_over: null },
    deposed: '{member} has handed over',
  },
  deposed: {
    ...{ unknown: null, vacant: nobody, following: another, earlier_run: earlier },
    ...{ failsafe: null, leading: leads, handing_over: handsOver, deposed: null },
  },
};

/** The usual changes, for the diagram. The others happen when an agent has missed a state in between. */
export const usualTransitions: readonly (readonly [from: LeadershipState, to: LeadershipState])[] = [
  ['unknown', 'following'],
  ['unknown', 'vacant'],
  ['unknown', 'earlier_run'],
  ['earlier_run', 'leading'],
  ['earlier_run', 'vacant'],
  ['following', 'vacant'],
  ['vacant', 'following'],
  ['vacant', 'leading'],
  ['leading', 'handing_over'],
  ['leading', 'deposed'],
  ['leading', 'failsafe'],
  ['failsafe', 'leading'],
  ['failsafe', 'deposed'],
  ['handing_over', 'deposed'],
  ['deposed', 'vacant'],
];
