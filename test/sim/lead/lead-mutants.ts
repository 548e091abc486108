import { filter, map } from 'rxjs';
import { createExecutors } from '../../../src/agent/act/executors.ts';
import { sessionSpec } from '../../../src/agent/watch/session-spec.ts';
import { keepSession } from '../../../src/agent/watch/session.ts';
import { sleeplessClock } from '../../../src/base/clock.ts';
import { mayLackCommits } from '../../../src/cluster/sync.ts';
import type { ConsulPort, TxnOperation } from '../../../src/consul/port.ts';
import type { ActionKind, ActionOf } from '../../../src/domain/action.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { noTerm } from '../../../src/domain/lead.ts';
import { askOthers } from '../../../src/manage/act/failsafe.ts';
import { planFence } from '../../../src/manage/plan/fence.ts';
import { lacksBecause, missingSlots, unfitBecause } from '../../../src/manage/plan/fitness.ts';
import { conflictWithoutLeader, doubtOf, foundAtLeader } from '../../../src/manage/plan/history-relation.ts';
import { planPromotion } from '../../../src/manage/plan/promote.ts';
import { awaitsFormerLeader, ownBid } from '../../../src/manage/plan/race.ts';
import { wantedServerPlan } from '../../../src/manage/plan/server-plan.ts';
import { planComparison } from '../../../src/manage/plan/server.ts';
import { planSwitchover } from '../../../src/manage/plan/switchover.ts';
import { hasEveryCommit, synchronousNames } from '../../../src/manage/plan/sync-mode.ts';
import { isListed } from '../../../src/manage/plan/terms.ts';
import { isUnusedBootstrap } from '../../../src/manage/plan/unused-bootstrap.ts';
import { failsafeAfterRequest } from '../../../src/manage/view/failsafe.ts';
import { formerLeaderLives } from '../../../src/manage/view/former-leader.ts';
import { isOverruled, leadAfterStart } from '../../../src/manage/view/lead-memory.ts';
import { notTakenOverBecause } from '../../../src/manage/view/takeover.ts';
import { guardOf } from '../../../src/manage/view/write-guard.ts';
import { act, type Intent } from '../../../src/turn/intent.ts';
import type { LeadMemory } from '../../../src/turn/lead-state.ts';
import type { Observation } from '../../../src/turn/observation.ts';
import { holdsLeader } from '../../../src/turn/select.ts';
import { afterRestore } from '../../../src/turn/snapshot-restore.ts';
import { promisedUntilMs } from '../../../src/turn/tenure.ts';
import type { View } from '../../../src/turn/view.ts';
import { replace } from '../breakable.ts';
import type { Rule } from '../violation.ts';
import { electionMutants } from './election-mutants.ts';
import { incarnationMutants } from './incarnation-mutants.ts';
import type { LeadSceneName } from './lead-scenes.ts';
import { leadSlotMutants } from './lead-slot-mutants.ts';
import type { LeadSabotage } from './lead-world.ts';
import { basicLease, leaseMutants } from './lease-mutants.ts';
import { livenessMutants } from './liveness-mutants.ts';
import { noHarmMutants } from './no-harm-mutants.ts';
import { pauseMutants } from './pause-mutants.ts';
import { quorumMutants } from './quorum-mutants.ts';
import { replacedMutants } from './replaced-mutants.ts';
import { ignoreFormerServer, rescueMutants } from './rescue-mutants.ts';
import { restoreMutants } from './restore-mutants.ts';
import { sidecarMutants } from './sidecar-mutants.ts';
import { successionMutants } from './succession-mutants.ts';
import { tableSyncMutants } from './table-sync-mutants.ts';

/** A rule that is broken on purpose: `finds` = what the checks then may find, in histories of the scene. */
export interface LeadMutant {
  readonly name: string;
  /** As in `mutants.ts`. */
  readonly firstSeed?: number;
  readonly scene: LeadSceneName;
  readonly finds: readonly Rule[];
  /** Replaces what the rule is made of in the agent. */
  readonly breaks?: () => void;
  /** What is taken away around the agent: also a layer of protection above or beneath the one that is to be seen by itself. */
  readonly sabotage?: LeadSabotage;
}

function withKeys(view: View, changes: Partial<ClusterKeys>): View {
  const { keys } = view.consul;
  return keys === null ? view : { ...view, consul: { ...view.consul, keys: { ...keys, ...changes } } };
}

function withLead(view: View, changes: Partial<LeadMemory>): View {
  return { ...view, memory: { ...view.memory, lead: { ...view.memory.lead, ...changes } } };
}

function withoutPause(view: View): View {
  const before = view.memory.lead.vacant;
  const vacant = before && { ...before, pausedUntilMs: null };
  return {
    ...withLead(view, { vacant, unfenced: null }),
    config: view.config === null ? null : { ...view.config, pause: false },
  };
}

/** The same plan, in which every action of that kind says something else. */
function withAction<K extends ActionKind>(
  intents: readonly Intent[],
  kind: K,
  changes: Partial<ActionOf<K>>,
): readonly Intent[] {
  return intents.map((intent) =>
    intent.kind === 'act' && intent.action.kind === kind ? act({ ...intent.action, ...changes }) : intent,
  );
}

/** One kind of action asks Consul otherwise. */
function asking(kind: ActionKind, transact: (real: ConsulPort) => ConsulPort['transact']): void {
  replace(createExecutors, (real) => (deps) => {
    const consul = { ...deps.consul, transact: transact(deps.consul) };
    return { ...real(deps), [kind]: real({ ...deps, consul })[kind] };
  });
}

/** Consul agrees, since it is asked for nothing. */
const forNothing =
  (consul: ConsulPort): ConsulPort['transact'] =>
  (_, signal) =>
    consul.transact([], signal);

/** Whoever keeps the session notices by itself when the lease has run out. */
function isNoEnd(seen: Observation): boolean {
  return seen.kind !== 'session' || seen.session.kind === 'held';
}

function noLockDelay(): void {
  basicLease();
  replace(sessionSpec, (real) => (ties, view) => ({ ...real(ties, view), lockDelaySeconds: 0 }));
}

export const leadMutants: readonly LeadMutant[] = [
  {
    name: 'L1: the lease’s deadline is ignored',
    scene: 'sessionDestroyedUnheard',
    finds: ['two primaries', 'lost write'],
    sabotage: { lifeline: 'off' },
    breaks: () => {
      basicLease();
      replace(promisedUntilMs, () => () => Infinity);
      replace(keepSession, (real) => (keeping) => real(keeping).pipe(filter(isNoEnd)));
    },
  },
  {
    name: 'L1: a lease stands still while the machine is suspended',
    scene: 'leaderSuspended',
    finds: ['two primaries', 'lost write'],
    breaks: () => {
      replace(sleeplessClock, () => (steadyMs) => steadyMs);
    },
  },
  {
    name: 'L1: nothing stops the server of an agent that is frozen',
    scene: 'leaderFrozen',
    finds: ['two primaries', 'lost write'],
    breaks: ignoreFormerServer,
    sabotage: { lifeline: 'off' },
  },
  {
    name: 'L1: no lock delay outlasts the lease',
    scene: 'sessionDestroyedUnheard',
    finds: ['two primaries', 'lost write'],
    breaks: noLockDelay,
  },
  {
    name: 'L1: a lease counts from the answer',
    scene: 'renewalAnsweredLate',
    finds: ['two primaries', 'lost write'],
    sabotage: { lifeline: 'off' },
    breaks: () => {
      noLockDelay();
      replace(
        keepSession,
        (real) => (keeping) =>
          real(keeping).pipe(
            filter(isNoEnd),
            map((seen) =>
              seen.kind === 'session' && seen.session.kind === 'held'
                ? { ...seen, session: { ...seen.session, renewedAtMs: seen.atMs } }
                : seen,
            ),
          ),
      );
    },
  },
  {
    name: 'L1: a promotion does not ask Consul again',
    scene: 'keyDeletedBeforePromotion',
    finds: ['outcome', 'two primaries'],
    breaks: () => {
      asking('promote', forNothing);
    },
  },
  {
    name: 'L2: in synchronous mode the lock alone decides',
    scene: 'synchronousOnesGone',
    finds: ['lost write'],
    breaks: () => {
      replace(mayLackCommits, () => () => null);
    },
  },
  {
    name: 'L2.1: what a standby lacks is not asked again with the key in hand',
    scene: 'keyComesAfterATerm',
    finds: ['lost write'],
    breaks: () => {
      basicLease();
      replace(lacksBecause, (real) => (view, look) => (holdsLeader(view) ? null : real(view, look)));
    },
  },
  {
    name: 'L2.3: a standby is promoted beside a primary that has no agent yet',
    scene: 'primaryTakenOverLast',
    finds: ['two primaries', 'lost write', 'outcome'],
    breaks: () => {
      replace(notTakenOverBecause, (real) => (view) => {
        const unled = real(view);
        return unled?.code === 'not_taken_over' ? null : unled;
      });
    },
  },
  {
    name: 'L3: who is furthest is not asked',
    scene: 'leaderGoneOneBehind',
    finds: ['outcome'],
    breaks: () => {
      replace(ownBid, (real) => (view) => {
        const bid = real(view);
        return bid && { ...bid, position: 0n };
      });
    },
  },
  {
    name: 'L3: a bid rests on an old look',
    scene: 'leaderLeavesOneBehind',
    finds: ['outcome'],
    breaks: () => {
      replace(ownBid, (real) => (view) => {
        const bid = real(view);
        return bid && { ...bid, isProvisional: false };
      });
    },
  },
  {
    name: 'L4: promotion_guard does not keep anybody out',
    scene: 'leaderGoneBeforeSlotsAreReady',
    finds: ['outcome'],
    breaks: () => {
      replace(missingSlots, () => () => new Set());
    },
  },
  {
    name: 'L5: a switchover stops the server at once',
    scene: 'switchoverAskedFor',
    finds: ['outcome'],
    breaks: () => {
      replace(planSwitchover, (real) => (view) => withAction(real(view), 'stop_server', { mode: 'immediate' }));
      // It hands over all the same.
      replace(
        leadAfterStart,
        (real) => (view, action) => real(view, action.kind === 'stop_server' ? { ...action, mode: 'fast' } : action),
      );
    },
  },
  {
    name: 'L6: what was made while another member made the cluster goes on',
    scene: 'bootstrapOvertaken',
    finds: ['two primaries', 'term'],
    breaks: () => {
      const isBootstrapped = (view: View): boolean =>
        isUnusedBootstrap(view) || view.running.get('server')?.action.kind === 'bootstrap';
      replace(planFence, (real) => (view) => (isBootstrapped(view) ? [] : real(view)));
      replace(guardOf, (real) => (memory) => (memory.lead.guard?.term === noTerm ? { kind: 'none' } : real(memory)));
      asking('bootstrap', forNothing);
    },
  },
  {
    name: 'L7: two leaders take one timeline’s number',
    firstSeed: 9,
    scene: 'leadersThatNeverMet',
    finds: ['divergence'],
    breaks: () => {
      replace(
        planPromotion,
        (real) => (view, config) => withAction(real(view, config), 'promote', { newestTimeline: 1 }),
      );
    },
  },
  {
    name: 'L7: what was written without a term is taken for the leader’s',
    scene: 'standbyRunAlone',
    finds: ['outcome', 'divergence'],
    breaks: () => {
      replace(doubtOf, () => () => null);
      replace(planComparison, () => () => []);
      replace(awaitsFormerLeader, () => () => null);
    },
  },
  {
    name: 'L7: a list of terms that was restored proves that newer data is nobody’s',
    scene: 'snapshotRestoredUnseen',
    finds: ['outcome'],
    breaks: () => {
      replace(foundAtLeader, (real) => (view) => (real(view) === null ? null : 'gone'));
      replace(conflictWithoutLeader, (real) => (view, disk) => real(view, disk) ?? doubtOf(view, disk));
    },
  },
  {
    name: 'L7: a server is promoted while its term can not be listed',
    scene: 'heirsFarFromConsul',
    finds: ['term'],
    breaks: () => {
      // The first leader's list is not there yet, and says nothing.
      asking('publish_terms', (consul) => (asked, signal) => {
        const isLater = asked.some((each) => each.verb === 'cas' && each.value.split('leader').length > 2);
        return isLater ? new Promise<never>(() => undefined) : consul.transact(asked, signal);
      });
      replace(isListed, () => () => true);
    },
  },
  {
    name: 'L8: nobody waits for the former leader’s word',
    scene: 'keyDeletedFarAway',
    finds: ['two primaries', 'lost write'],
    breaks: () => {
      replace(formerLeaderLives, () => () => null);
    },
  },
  {
    name: 'L8: a standby that was away leads before the former leader can come back',
    scene: 'staleStandbyFirst',
    finds: ['outcome'],
    breaks: () => {
      replace(awaitsFormerLeader, () => () => null);
    },
  },
  {
    name: 'L9: a standby is called synchronous before PostgreSQL waits for it',
    scene: 'leaderFrozenOnceListed',
    finds: ['overlap'],
    breaks: () => {
      replace(hasEveryCommit, () => () => true);
    },
  },
  {
    name: 'L9: PostgreSQL stops to wait for a standby that is still called synchronous',
    scene: 'synchronousOneReplaced',
    finds: ['overlap'],
    breaks: () => {
      replace(
        synchronousNames,
        (real) => (view, config) => real(withLead(withKeys(view, { sync: null }), { syncAttempted: null }), config),
      );
    },
  },
  {
    name: 'L9: what slotkeeper wrote counts, not what PostgreSQL goes by',
    scene: 'synchronousModeSwitchedOff',
    finds: ['overlap'],
    breaks: () => {
      replace(
        hasEveryCommit,
        (real) => (view, look, name) =>
          view.consul.keys?.sync?.value?.standbys.includes(name) === true || real(view, look, name),
      );
      replace(isOverruled, () => () => false);
    },
  },
  {
    name: 'L9.2: a write of the key whose answer is lost is taken for none',
    scene: 'listedWithoutAnAnswer',
    finds: ['overlap'],
    breaks: () => {
      replace(synchronousNames, (real) => (view, config) => real(withLead(view, { syncAttempted: null }), config));
    },
  },
  {
    name: 'L10: somebody is elected in pause',
    scene: 'leaderGoneInPause',
    finds: ['outcome'],
    breaks: () => {
      replace(unfitBecause, (real) => (view) => real(withoutPause(view)));
      replace(formerLeaderLives, (real) => (view) => real(withoutPause(view)));
    },
  },
  {
    name: 'L11: a member that agreed may lead at once',
    scene: 'leaderWithoutConsul',
    finds: ['two primaries', 'lost write'],
    breaks: () => {
      basicLease();
      replace(failsafeAfterRequest, (real) => (view, request) => ({ ...real(view, request), acceptance: null }));
    },
  },
  {
    name: 'L11: the agreement of a majority is enough',
    firstSeed: 7,
    scene: 'leaderWithoutConsul',
    finds: ['two primaries', 'lost write'],
    breaks: () => {
      basicLease();
      replace(askOthers, (real) => async (...question) => {
        const answers = await real(...question);
        const isMajority = [...answers.values()].filter(({ kind }) => kind === 'refused').length <= 1;
        return isMajority
          ? new Map([...answers.keys()].map((name) => [name, { kind: 'accepted', position: null }]))
          : answers;
      });
    },
  },
  {
    name: 'L12: what a restored snapshot brings back is believed',
    scene: 'snapshotRestored',
    finds: ['outcome', 'two primaries'],
    breaks: () => {
      replace(afterRestore, () => (_view, keys) => ({ keys, restored: null }));
    },
  },
  {
    name: 'L13: whoever starts the server of a former leader gets a primary',
    scene: 'formerLeaderStartedByItsUnit',
    finds: ['two primaries', 'lost write', 'divergence'],
    breaks: () => {
      replace(wantedServerPlan, (real) => (view, config) => ({ ...real(view, config), primarySinceWallMs: null }));
    },
  },
  {
    name: 'S6: what only the leader writes is written without the lock',
    scene: 'statusComesLate',
    finds: ['S6'],
    breaks: () => {
      const isWrite = ({ verb }: TxnOperation): boolean => verb !== 'check-session';
      asking('publish_status', (consul) => (asked, signal) => consul.transact(asked.filter(isWrite), signal));
    },
  },
  ...leadSlotMutants,
  ...incarnationMutants,
  ...successionMutants,
  ...leaseMutants,
  ...pauseMutants,
  ...rescueMutants,
  ...restoreMutants,
  ...livenessMutants,
  ...electionMutants,
  ...noHarmMutants,
  ...quorumMutants,
  ...replacedMutants,
  ...tableSyncMutants,
  ...sidecarMutants,
];
