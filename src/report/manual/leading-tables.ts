import { leadershipTable } from '../../manage/plan/lead.ts';
import { serverStep } from '../../manage/plan/server-table.ts';
import { type LeadershipState, leadershipStates, type ServerState, serverStates } from '../../manage/plan/states.ts';
import { transitions, usualTransitions } from '../../manage/plan/transitions.ts';
import { markdownTable } from './markdown-table.ts';

/** What `ha: manage` goes by, as data: who leads, what follows from it, and what is done to the server. */
export interface LeadingTables {
  readonly leadership: readonly { readonly state: LeadershipState; readonly means: string; readonly does: string }[];
  readonly transitions: readonly {
    readonly from: LeadershipState;
    readonly to: LeadershipState;
    readonly says: string;
  }[];
  readonly server: readonly {
    readonly state: ServerState;
    readonly means: string;
    /** What is done to it, by state of leadership. */
    readonly does: Readonly<Record<LeadershipState, string>>;
  }[];
}

export function leadingTables(): LeadingTables {
  const states = Object.keys(leadershipStates) as LeadershipState[];
  return {
    leadership: states.map((state) => ({
      state,
      means: leadershipStates[state],
      does: leadershipTable[state].does,
    })),
    transitions: states.flatMap((from) =>
      states.flatMap((to) => {
        const says = transitions[from][to];
        return says === null ? [] : [{ from, to, says }];
      }),
    ),
    server: (Object.keys(serverStates) as ServerState[]).map((state) => ({
      state,
      means: serverStates[state],
      does: Object.fromEntries(states.map((each) => [each, serverStep(state, each).does])) as Record<
        LeadershipState,
        string
      >,
    })),
  };
}

/** The same as a document, with a diagram. */
export function leadingDocument({ leadership, transitions: changes, server }: LeadingTables): string {
  /** States of leadership for which the same is done to a server. */
  const grouped = (does: Readonly<Record<LeadershipState, string>>): string => {
    const steps = new Map<string, string[]>();
    for (const [state, step] of Object.entries(does)) steps.set(step, [...(steps.get(step) ?? []), state]);
    const said = [...steps].filter(([step]) => step !== '–');
    if (said.length === 0) return '–';
    // During a handover, this table has no step for the server.
    const isAlways = said.length === 1 && steps.get('–')?.join() === 'handing_over';
    return said.map(([step, states]) => (isAlways ? step : `${states.join(', ')}: ${step}`)).join('; ');
  };
  return [
    '# Leader election and server states',
    '',
    "Generated from the agent's state tables by `slotkeeper explain --markdown > src/manage/LEADING.md`.",
    '',
    '## Leadership',
    '',
    ...markdownTable(
      ['state', 'means', 'what the agent does about the leader key'],
      leadership.map(({ state, means, does }) => [state, means, does]),
    ),
    '',
    '```mermaid',
    'stateDiagram-v2',
    '  [*] --> unknown',
    ...usualTransitions.map(([from, to]) => `  ${from} --> ${to}: ${transitions[from][to] ?? ''}`),
    '```',
    '',
    ...markdownTable(
      ['from', 'to', 'what is logged'],
      changes.map(({ from, to, says }) => [from, to, says]),
    ),
    '',
    '## The server',
    '',
    'A server that may accept writes without being allowed to is stopped before any other action.',
    '',
    ...markdownTable(
      ['state', 'means', 'what the agent does'],
      server.map(({ state, means, does }) => [state, means, grouped(does)]),
    ),
    '',
  ].join('\n');
}
