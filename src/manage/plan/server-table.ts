import type { DiskState } from '../../domain/disk.ts';
import type { ServerPlan } from '../../domain/managed.ts';
import { hold, type Intent } from '../../turn/intent.ts';
import type { View } from '../../turn/view.ts';
import { clearUnfinished, copyLeader, makeCluster } from './empty.ts';
import { serve, stream, tendSilent } from './running.ts';
import type { LeadershipState, ServerState } from './states.ts';
import { startAlone, startBesideLeader, startToLead } from './stopped.ts';

/** What is done to the server in one situation, and the words for it. */
export interface ServerStep {
  readonly does: string;
  readonly plan: (view: View, plan: ServerPlan) => readonly Intent[];
}

/**
 * One cell for each state of leadership, in the order of the columns. A new state does not compile until every row has a cell for
 * it.
 */
type Row = readonly [
  unknown: ServerStep,
  vacant: ServerStep,
  following: ServerStep,
  earlierRun: ServerStep,
  failsafe: ServerStep,
  leading: ServerStep,
  handingOver: ServerStep,
  deposed: ServerStep,
];

const columns: Readonly<Record<LeadershipState, 0 | 1 | 2 | 3 | 4 | 5 | 6 | 7>> = {
  unknown: 0,
  vacant: 1,
  following: 2,
  earlier_run: 3,
  failsafe: 4,
  leading: 5,
  handing_over: 6,
  deposed: 7,
};

const none: ServerStep = { does: '–', plan: () => [] };
const ask: ServerStep = { does: 'waits for Consul', plan: () => [hold('server', { code: 'consul_unanswered' })] };
const look: ServerStep = { does: 'waits for a poll', plan: () => [hold('server', { code: 'disk_not_looked_at' })] };
const pause: ServerStep = { does: 'waits for resume', plan: () => [hold('server', { code: 'down_in_pause' })] };
const leave: ServerStep = { does: 'changes nothing', plan: ({ local: { disk } }) => leaveForeign(disk) };
const clear: ServerStep = { does: 'removes it, once it can be replaced', plan: clearUnfinished };
const make: ServerStep = { does: 'bootstraps or restores a cluster', plan: makeCluster };
const copy: ServerStep = { does: 'copies the leader', plan: copyLeader };
const alone: ServerStep = { does: 'starts it as a standby, unless its WAL is in doubt', plan: startAlone };
const beside: ServerStep = { does: 'rewinds, copies or starts it', plan: startBesideLeader };
const lead: ServerStep = { does: 'starts it as the leader', plan: startToLead };
const tend: ServerStep = { does: 'configures it if it accepts connections', plan: tendSilent };
const follow: ServerStep = { does: 'sets its upstream, configures it', plan: stream };
const write: ServerStep = { does: 'configures it', plan: serve };

/**
 * What is done to the server, by its own state and by who leads (`ha: manage`). Two things come first: stopping a server that
 * must not accept writes (`fence.ts`) or is broken (`broken.ts`), and requests of operators (`requests.ts`). A server that is being handed over is handled
 * in `switchover.ts`.
 */
// prettier-ignore
export const serverTable: Readonly<Record<ServerState, Row>> = {
  //            unknown vacant  following earlier  failsafe leading handing over deposed
  unseen:      [none,   none,   none,     none,    none,    none,   none,        none],
  in_work:     [none,   none,   none,     none,    none,    none,   none,        none],
  silent:      [none,   tend,   tend,     tend,    tend,    tend,   none,        tend],
  uninspected: [look,   look,   look,     look,    look,    look,   none,        look],
  in_copy:     [none,   none,   none,     none,    none,    none,   none,        none],
  left_alone:  [pause,  pause,  pause,    pause,   pause,   pause,  none,        pause],
  foreign:     [ask,    leave,  leave,    leave,   leave,   leave,  none,        leave],
  unfinished:  [ask,    clear,  clear,    clear,   clear,   clear,  none,        clear],
  empty:       [ask,    make,   copy,     copy,    make,    copy,   none,        copy],
  stopped:     [ask,    alone,  beside,   alone,   alone,   lead,   none,        lead],
  standby:     [follow, follow, follow,   follow,  follow,  follow, none,        follow],
  primary:     [none,   none,   none,     none,    write,   write,  none,        none],
};

export function serverStep(server: ServerState, leadership: LeadershipState): ServerStep {
  return serverTable[server][columns[leadership]];
}

function leaveForeign(disk: DiskState | null): readonly Intent[] {
  return disk?.kind === 'foreign' ? [hold('server', { code: 'directory_holds_other', what: disk.what })] : [];
}
