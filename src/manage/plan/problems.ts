import { managedHint } from '../../cluster/rescue-words.ts';
import type { ActionKind } from '../../domain/action.ts';
import type { Key, Member } from '../../domain/cluster.ts';
import type { DiskState } from '../../domain/disk.ts';
import { foreignTimelineFix } from '../../domain/foreign-timeline.ts';
import { type Advice, hint } from '../../domain/hints/hint.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { ongoingFailures } from '../../slots/plan/may-start.ts';
import { declaredUnderPatroni } from '../../slots/view/declared-under-patroni.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { foreignBecause } from '../../turn/refusal.ts';
import { answeredFailure, freshLook, timesOf } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { Failure, View } from '../../turn/view.ts';
import { unlistedBecause } from '../view/failsafe.ts';
import { hasLeaderRecord, unrecordedBecause } from '../view/no-record.ts';
import { notTakenOverBecause } from '../view/takeover.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';
import { mayWrite } from '../view/write-guard.ts';
import { planPrimaryAcquires } from './acquire.ts';
import { isDueToData, isMendable, remedyFor } from './diverged.ts';
import { failsafeProblems } from './failsafe.ts';
import { failedPromotion, furthest } from './fitness.ts';
import { conflictWithoutLeader, relationOfStandby, relationOnDisk } from './history-relation.ts';
import { pendingWalProblems } from './pending-wal.ts';
import { ownBid, planRace } from './race.ts';
import { isLongStreamless } from './remote-line.ts';
import { remoteSlotProblems } from './remote-slots.ts';
import { settingsProblems } from './settings-review.ts';
import { backupSenders, neededSenders, raiseSenders } from './wal-senders.ts';

/** Problems that keep this member from leading or following, and that an operator can fix (`ha: manage`). */
export function leadProblems(view: View): readonly Problem[] {
  if (view.self.ha !== 'manage') return [];
  const { disk } = view.local;
  const obstacles = [
    ...(disk === null || freshLook(view.local) !== null ? [] : diskProblems(view, disk)),
    ...takeoverProblems(view),
    ...failureProblems(view),
  ];
  return [
    ...obstacles,
    ...startProblems(view),
    ...remoteProblems(view),
    ...remoteSlotProblems(view),
    ...pendingWalProblems(ongoingFailures(view)),
    ...pauseProblems(view),
    // The reason is reported only once.
    ...(obstacles.length > 0 ? [] : vacancyProblems(view)),
    ...mixedProblems(view),
    ...restartProblems(view),
    ...settingsProblems(view),
    ...strangerProblems(view),
    ...failsafeProblems(view),
  ];
}

/** While nobody leads: what an operator must do or decide. */
function takeoverProblems(view: View): readonly Problem[] {
  if (view.memory.lead.vacant === null) return [];
  const unled = (isStuck(view) ? unlistedBecause(view) : null) ?? notTakenOverBecause(view);
  if (unled === null || unled.code === 'no_leader_record') return [];
  const first = hints[unled.code];
  const otherwise = rescueFix(view);
  const what = `this member cannot become the leader: ${sentenceOf(unled)}`;
  return [
    {
      code: unled.code,
      severity: 'error',
      what,
      fix: otherwise === null ? first : hint`${first}; otherwise: ${otherwise}`,
    },
  ];
}

function diskProblems(view: View, disk: DiskState): readonly Problem[] {
  if (disk.kind === 'foreign') {
    return [
      {
        code: 'data_directory_foreign',
        severity: 'error',
        what: `the data directory contains files that are not a PostgreSQL cluster (${disk.what}); the agent writes nothing there`,
        fix: hints.data_directory_foreign,
      },
    ];
  }
  if (disk.kind !== 'cluster') return [];
  const foreign = foreignBecause(view, disk.control.systemIdentifier);
  if (foreign !== null) {
    const fix = hints.system_identifier.standby(siteOf(view));
    return [{ code: 'system_identifier', severity: 'error', what: sentenceOf(foreign), fix }];
  }
  // During an election no operator needs to name this member.
  const isOpen = isStuck(view) && standbyClusterOf(view) === null;
  const conflict = isOpen ? conflictWithoutLeader(view, disk) : null;
  if (conflict !== null) {
    const what = `the server is not started until another member is the leader: ${sentenceOf(conflict)}`;
    const fix = rescueFix(view);
    return [{ code: 'unproven_data', severity: 'error', what, fix }];
  }
  const relation = relationOnDisk(view, disk);
  if (relation.kind !== 'diverged') return [];
  const remedy = remedyFor(view, disk, relation);
  return remedy.kind === 'nothing' ? [diverged(view, `${sentenceOf(relation.why)}; ${sentenceOf(remedy.why)}`)] : [];
}

function diverged(view: View, why: string): Problem {
  const what = `the data has diverged from the leader's: ${why}`;
  return { code: 'diverged', severity: 'error', what, fix: hints.diverged.member(siteOf(view)) };
}

/** A standby normally connects to its upstream within seconds of its start. */
const startStalledMs = 60_000;

/** A rewound or copied standby accepts no connections before it has received WAL that its upstream may have removed. */
function startProblems(view: View): readonly Problem[] {
  const { consul, local, memory, nowMs, running } = view;
  const { lead } = memory;
  const { plan, atMs } = lead.configured;
  const upstream = consul.keys?.members.get(plan?.upstream?.member ?? '')?.value;
  const isStalled = nowMs - Math.max(atMs, lead.downSinceMs ?? nowMs) >= startStalledMs;
  if (local.trouble !== 'starting' || running.has('server') || !isStalled || upstream?.state !== 'running') return [];
  if (upstream.extras?.physical.get(plan?.upstream?.slot ?? '')?.active === true) return [];
  const what = `the server has accepted no connection for a minute, and is not known to stream from ${plan?.upstream?.member}; it may need WAL that was removed there`;
  const fix = hints.start_stalled(siteOf(view));
  return [{ code: 'start_stalled', severity: 'error', what, fix }];
}

/** A member of a standby cluster that runs but receives nothing from the remote primary. */
function remoteProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || standbyClusterOf(view) === null || !isLongStreamless(view)) return [];
  const failure = view.failures.get('read_line');
  if (failure !== undefined) {
    const what = `this standby cluster receives no WAL, and cannot query the remote primary: ${failure.message}`;
    const fix = hints.remote_primary;
    return [{ code: 'remote_primary', severity: 'error', what, fix }];
  }
  const relation = relationOfStandby(view, look.timeline, look.replayedLsn ?? furthest(look));
  if (relation.kind !== 'diverged' || isMendable(view)) return [];
  return [
    {
      ...diverged(view, `${sentenceOf(relation.why)}; use_pg_rewind is off`),
      fix: hints.diverged.site,
    },
  ];
}

/** Failed actions on the server, with what to do. */
const failing = {
  start_server: ['server_start', 'the server could not be started', hints.server_start_failed],
  promote: ['promotion', 'the server could not be promoted', hints.promotion_failed],
  bootstrap: ['bootstrap', 'the cluster could not be bootstrapped', hints.bootstrap_failed],
  clone: ['clone', 'the data could not be copied', hints.clone_failed],
  restore_data: ['restore', 'the data could not be restored from a backup', hints.restore_failed],
  remove_data: ['data_removal', 'the data could not be removed for a fresh copy', hints.data_removal_failed],
  rewind: ['rewind', 'the data could not be rewound', hints.rewind_failed.other],
  configure_server: [
    'configuration',
    "the server's configuration could not be fully applied",
    hints.configuration_failed,
  ],
  stop_server: ['server_stop', 'the server could not be stopped', hints.server_stop_failed.other],
} as const;

/** These actions need another server, which may have died. The next attempt asks the leader of that moment. */
const fromOthers: ReadonlySet<string> = new Set(['clone', 'rewind']);

/** A server that refuses for another reason than its own start or shutdown is alive. */
const refusalBySource = /FATAL: +(?! |the database system|terminating connection)/;

/** Whether the failure may come from the death of the source, which the next leader ends. */
function mayPass({ nowMs }: View, { sinceMs, count, message }: Failure): boolean {
  return nowMs - sinceMs < lateAfterMs && !(count >= 3 && refusalBySource.test(message));
}

/** How PostgreSQL refuses a replication connection when all WAL senders are in use. */
const sendersRefusal = /exceeds "?max_wal_senders"? \(currently (\d+)\)/;

/** Longer than any pause between two attempts: an action that was not retried by then is no longer wanted. */
const triedAgainMs = 120_000;

/** How PostgreSQL refuses to follow the newest timeline that it finds. */
const timelineRefusal = /FATAL: +requested timeline \d+ (does not contain|is not a child).*/;

function failureProblems(view: View): readonly Problem[] {
  const atWork = view.running.get('server')?.action.kind;
  return (Object.keys(failing) as (keyof typeof failing)[]).flatMap((kind): readonly Problem[] => {
    const [code, what, fix] = failing[kind];
    // If the server does not answer, its configuration need not be wrong.
    const failure = kind === 'configure_server' ? answeredFailure(view, kind) : (view.failures.get(kind) ?? null);
    // Data that can't be rewound is copied, so only the copy's success counts.
    const isReplaced = kind === 'rewind' && (view.failures.has('clone') || view.local.disk?.kind === 'empty');
    const isEarly = fromOthers.has(kind) && failure !== null && mayPass(view, failure);
    const isOver =
      failure === null || isReplaced || isEarly || (view.nowMs - failure.lastAtMs > triedAgainMs && atWork !== kind);
    if (isOver || hasEnded(view, kind)) return [];
    const refusal = kind === 'start_server' ? timelineRefusal.exec(failure.message)?.[0] : undefined;
    if (refusal !== undefined) {
      const ofArchive = `if the archive has that timeline and the leader does not, ${foreignTimelineFix}; otherwise ${fix}`;
      return [{ code: `${code}_failed`, severity: 'error', what: `${what}: ${refusal}`, fix: ofArchive }];
    }
    const senders = sendersRefusal.exec(failure.message)?.[1];
    if (senders !== undefined) {
      const raise =
        standbyClusterOf(view) === null
          ? raiseSenders(view, Math.max(neededSenders(view), Number(senders) + backupSenders))
          : 'raise max_wal_senders on the source server and its standbys, and restart them';
      return [{ code: `${code}_failed`, severity: 'error', what: `${what}: ${failure.message}`, fix: raise }];
    }
    // If the cause is not the data, a copy may fail too, after the data was removed for it.
    const advice = kind === 'rewind' && isDueToData(failure) ? hints.rewind_failed.data(siteOf(view)) : fix;
    return [{ code: `${code}_failed`, severity: 'error', what: `${what}: ${failure.message}`, fix: advice }];
  });
}

/** The failures that no look at the running server clears. */
function hasEnded(view: View, kind: ActionKind): boolean {
  if (kind === 'rewind') return freshLook(view.local) !== null;
  if (kind === 'promote') return failedPromotion(view) === null || freshLook(view.local)?.role === 'primary';
  return (kind === 'configure_server' || kind === 'stop_server') && !ongoingFailures(view).has(kind);
}

/**
 * How long a cluster may have no leader before that is reported: when no member can lead, and when one should be about to. After
 * an outage of Consul, members need some seconds to make their bids.
 */
const stuckAfterMs = 15_000;
const lateAfterMs = 30_000;

/** Whether the cluster has had no leader for so long that an operator may have to decide. */
function isStuck(view: View): boolean {
  const { vacant } = view.memory.lead;
  const isFit = ({ session, value }: Key<Member>): boolean => session !== null && value?.extras?.bid?.unfit === null;
  const isSomebodyFit =
    ownBid(view)?.unfit === null ||
    [...(view.consul.keys?.members ?? [])].some(([name, key]) => name !== view.self.name && isFit(key));
  return vacant !== null && view.nowMs - vacant.sinceMs >= (isSomebodyFit ? lateAfterMs : stuckAfterMs);
}

/** Tells an operator why this member does not lead while nobody does. */
function vacancyProblems(view: View): readonly Problem[] {
  if (!isStuck(view) || !(hasLeaderRecord(view) || unrecordedBecause(view) !== null)) return [];
  const isPrimary = freshLook(view.local)?.role === 'primary';
  const intents = isPrimary ? planPrimaryAcquires(view) : planRace(view);
  const held = intents.find((intent) => intent.kind === 'hold');
  if (held === undefined) return [];
  const what = `there is no leader, and this member cannot take over: ${sentenceOf(held.hold.why)}`;
  return [{ code: 'no_leader', subject: held.hold.why.code, severity: 'error', what, fix: rescueFix(view) }];
}

/** Every member gives the same advice, so that an operator promotes the furthest one. */
function rescueFix({ consul: { keys }, self }: View): Advice | null {
  return keys === null ? null : managedHint(keys, self.scope);
}

function pauseProblems(view: View): readonly Problem[] {
  const isUnguarded = isLeftUnfenced(view) && mayWrite(view) && freshLook(view.local)?.role === 'primary';
  if (!isUnguarded || leadingTerm(view) !== null) return [];
  const what = 'the cluster is paused and this primary has no lease; it is not fenced if another server is promoted';
  return [{ code: 'unguarded', severity: 'warning', what, fix: hints.unguarded }];
}

/** While a cluster moves from Patroni to slotkeeper, each manager must wait for information that the other does not publish. */
function mixedProblems(view: View): readonly Problem[] {
  const others = [...(view.consul.keys?.members ?? [])].filter(
    ([name, { session, value }]) => name !== view.self.name && session !== null && value?.extras === null,
  );
  if (others.length === 0) return [];
  const names = others.map(([name]) => name).sort();
  const slots =
    declaredUnderPatroni(view).length > 0 ? ', and while Patroni leads, no logical slot becomes ready here' : '';
  const what = `Patroni still manages ${names.join(', ')}; elections take longer${slots}`;
  const fix = hints.mixed_managers;
  return [{ code: 'mixed_managers', severity: 'warning', what, fix }];
}

function restartProblems(view: View): readonly Problem[] {
  const { pendingRestart } = view.memory.lead.configured;
  if (pendingRestart.size === 0) return [];
  const what = `changed settings require a server restart: ${[...pendingRestart.keys()].join(', ')}`;
  return [
    {
      code: 'pending_restart',
      subject: [...pendingRestart.keys()].join(),
      severity: 'warning',
      what,
      fix: hints.pending_restart(siteOf(view)),
    },
  ];
}

/** A member may not have reported its new stream yet. */
const saidWithinMs = 5_000;

/**
 * A standby streams and reconnects even without its agent, whose last report stays in Consul for up to `ttl`. A key that still
 * exists after that comes from a live agent, which has seen the stream.
 */
function strangerProblems(view: View): readonly Problem[] {
  const { memberStreams } = view.memory.lead;
  const strangeAfterMs = timesOf(view).ttl * 1_000 + saidWithinMs;
  const strangers = (freshLook(view.local)?.replication ?? []).filter(({ applicationName, sinceWallMs }) => {
    const doubted = memberStreams.get(applicationName)?.doubted ?? null;
    return doubted?.sentSinceMs === sinceWallMs && view.nowMs - doubted.atMs >= strangeAfterMs;
  });
  return strangers.map(({ applicationName: name, clientAddress }) => ({
    code: 'foreign_standby',
    subject: name,
    severity: 'error',
    what: `a server at ${clientAddress ?? 'an unknown address'} is streaming under the name ${name}, but ${name} itself is not; it may be a clone of that machine`,
    fix: hints.foreign_standby,
  }));
}
