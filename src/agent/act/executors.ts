import type { Clock } from '../../base/clock.ts';
import { encodeHistory, encodeSlotHistory } from '../../consul/codec/history.ts';
import { encodeFailsafe, encodeSync, encodeTerms } from '../../consul/codec/lead.ts';
import { encodeMember } from '../../consul/codec/member.ts';
import { encodeOptime, encodeStatus } from '../../consul/codec/status.ts';
import { memberKey, namesakeKey, type ScopeKeys } from '../../consul/keys.ts';
import { checkVersion, eviction, leaseReleased, publishLease } from '../../consul/lease-writes.ts';
import type { ConsulPort, TxnOperation } from '../../consul/port.ts';
import { writeBack } from '../../consul/write-back.ts';
import type { ActionKind, ActionOf, ResultOf, Written } from '../../domain/action.ts';
import type { Lsn } from '../../domain/lsn.ts';
import { type Reason, sentenceOf } from '../../domain/reason.ts';
import type { Spares } from '../../domain/spare-standbys.ts';
import { templatePlugin } from '../../domain/template.ts';
import { askOthers } from '../../manage/act/failsafe.ts';
import { reportOrThrow } from '../../manage/postgres/conf/settings-error.ts';
import type { Peers } from '../../peer/port.ts';
import type { ManagedServer } from '../../postgres/managed-port.ts';
import type { LocalServer } from '../../postgres/port.ts';
import { whileAdvancing } from '../../postgres/promotion/last-advances.ts';
import { type ServiceConfig, serviceReporter } from './service.ts';

/** One function for each kind of action. A kind without one does not compile. */
export type Executors = {
  readonly [K in ActionKind]: (action: ActionOf<K>, signal: AbortSignal) => Promise<ResultOf<K>>;
};

export interface ExecutorDeps {
  readonly consul: ConsulPort;
  readonly server: LocalServer;
  /** Null = slotkeeper does not manage the server (`ha: observe`). */
  readonly managed: ManagedServer | null;
  readonly peers: Peers | null;
  readonly keys: ScopeKeys;
  readonly member: string;
  readonly service: ServiceConfig;
  readonly clock: Clock;
  /** Why a prepared file copy may not stop the server now; null = it may. */
  readonly stopObstacle: () => Reason | null;
  /** Null = commits can do without this server, or its restart is short or allowed. */
  readonly neededSpares: () => Spares | null;
}

/** Consul refused a transaction, so nothing has changed. The lock or an index differs from the view, or the session is gone. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError';
  readonly sessionDead: boolean;

  constructor(message: string, sessionDead: boolean) {
    super(message);
    this.sessionDead = sessionDead;
  }
}

/** The executors of a real agent; the simulator runs the same ones on its own ports. */
export function createExecutors({
  consul,
  server,
  managed,
  peers,
  keys,
  member,
  service,
  clock,
  stopObstacle,
  neededSpares,
}: ExecutorDeps): Executors {
  const transact = async (operations: readonly TxnOperation[], key: string, signal: AbortSignal): Promise<Written> => {
    const result = await consul.transact(operations, signal);
    if (result.kind === 'refused') throw new RefusedError(result.why, result.dead);
    const entry = result.entries.find((written) => written.key === key);
    return { createIndex: entry?.createIndex ?? 0, modifyIndex: entry?.modifyIndex ?? 0 };
  };
  /** S6: written only while the session still holds the leader key, checked by Consul in the same transaction. */
  const publish = (
    session: string,
    writes: readonly { key: string; value: string; index?: number }[],
    signal: AbortSignal,
  ): Promise<Written> =>
    transact(
      [
        { verb: 'check-session', key: keys.leader, session },
        ...writes.map(({ key, value, index }): TxnOperation => {
          return index === undefined ? { verb: 'set', key, value } : { verb: 'cas', key, value, index };
        }),
      ],
      writes[0]?.key ?? '',
      signal,
    );
  /** The same for values that build on the present one. A late or repeated write must not overwrite a newer value. */
  const replace = (session: string, key: string, value: string, index: number, signal: AbortSignal): Promise<Written> =>
    publish(session, [{ key, value, index }], signal);
  const owned = (): ManagedServer => {
    if (managed === null) throw new Error('slotkeeper does not manage this server');
    return managed;
  };
  const own = memberKey(keys, member);
  const services = serviceReporter(consul, service);
  return {
    end_former_session: async ({ session }, signal) => {
      // Releases the member key first. Otherwise the end of the session would start the lock delay for it.
      await consul.transact(handBack(own, session), signal);
      await consul.destroySession(session, signal);
      return null;
    },
    publish_member: async ({ session, former, member: document }, signal) => {
      const lock: TxnOperation = { verb: 'lock', key: own, value: encodeMember(document), session };
      if (former === null) return transact([lock], own, signal);
      const written = await transact([...handBack(own, former), lock], own, signal);
      await consul.destroySession(former, signal);
      return written;
    },
    report_namesake: ({ session, connUrl }, signal) => {
      const key = namesakeKey(keys, member, session);
      return transact([{ verb: 'lock', key, value: connUrl, session }], key, signal);
    },
    acquire_leader: ({ session, initialize, outdated, lease = 0 }, signal) =>
      transact(
        [
          initialize === null
            ? { verb: 'check-not-exists', key: keys.initialize }
            : { verb: 'check-index', key: keys.initialize, index: initialize },
          ...(managed === null ? [] : [checkVersion(keys.lease, lease)]),
          ...(outdated === null ? [] : ([{ verb: 'delete-cas', key: keys.leader, index: outdated }] as const)),
          { verb: 'lock', key: keys.leader, value: member, session },
        ],
        keys.leader,
        signal,
      ),
    release_leader: async ({ session, term }, signal) => {
      await transact([...leaseReleased(keys, term), ...handBack(keys.leader, session)], keys.leader, signal);
      return null;
    },
    publish_status: ({ session, status, legacyOptime, listed, replaces }, signal) =>
      replaces !== undefined
        ? transact(
            [{ verb: 'cas', key: keys.status, value: encodeStatus(status), index: replaces }],
            keys.status,
            signal,
          )
        : publish(
            session,
            [
              { key: keys.status, value: encodeStatus(status) },
              ...(legacyOptime ? [{ key: keys.optimeLeader, value: encodeOptime(status.optime) }] : []),
              ...(listed === undefined
                ? []
                : [{ key: keys.sync, value: encodeSync(listed.sync, null), index: listed.index }]),
            ],
            signal,
          ),
    publish_initialize: ({ session, systemIdentifier, replaces }, signal) =>
      transact(
        [
          { verb: 'check-session', key: replaces === undefined ? keys.leader : memberKey(keys, member), session },
          replaces === undefined
            ? { verb: 'check-not-exists', key: keys.initialize }
            : { verb: 'delete-cas', key: keys.initialize, index: replaces },
          { verb: 'set', key: keys.initialize, value: systemIdentifier },
        ],
        keys.initialize,
        signal,
      ),
    publish_history: ({ session, history }, signal) =>
      publish(session, [{ key: keys.history, value: encodeHistory(history) }], signal),
    publish_slot_history: ({ session, slotHistory, index }, signal) =>
      replace(session, keys.slotHistory, encodeSlotHistory(slotHistory), index, signal),
    register_service: ({ service: state }, signal) => done(services.register(state, signal)),
    report_check: ({ check }, signal) => services.report(check, signal),
    take_turn: ({ session }, signal) =>
      transact([{ verb: 'lock', key: keys.restartTurn, value: member, session }], keys.restartTurn, signal),
    give_turn: async ({ session }, signal) => {
      await transact(handBack(keys.restartTurn, session), keys.restartTurn, signal);
      return null;
    },
    copy_slots: async ({ session, request }, signal) => {
      // If the turn was lost with its session, a second standby could go down.
      const requireTurn = (): Promise<Written> =>
        transact([{ verb: 'check-session', key: keys.restartTurn, session }], keys.restartTurn, signal);
      await requireTurn();
      return server.copySlots(request, signal, async (requireSpares) => {
        const spares = neededSpares();
        if (spares !== null) await requireSpares(spares);
        await requireTurn();
        const obstacle = stopObstacle();
        if (obstacle !== null) throw new Error(`the server was not stopped: ${sentenceOf(obstacle)}`);
      });
    },
    start_after_copy: async (_action, signal) => {
      await server.startAfterCopy(signal);
      return null;
    },
    set_feedback: async ({ mode }, signal) => {
      await server.setFeedback(mode, signal);
      return null;
    },
    hurry_feedback: async (_action, signal) => {
      // Nothing is changed: the reload alone makes the walreceiver send its feedback.
      await server.alterSettings([], signal);
      return null;
    },
    reconnect: (_action, signal) => done(server.alterSettings([], signal)),
    alter_settings: async ({ changes }, signal) => {
      await server.alterSettings(changes, signal);
      return null;
    },
    set_upstream_database: async ({ database }, signal) => {
      await server.setUpstreamDatabase(database, signal);
      return null;
    },
    sync_slots: async (_action, signal) => {
      // A running worker of PostgreSQL may sleep for up to 30 s, and a reload wakes it. A reload also restarts a worker that has
      // ended, ten seconds after its last start.
      await server.syncSlots(signal).finally(() => server.alterSettings([], signal));
      return null;
    },
    try_sync: (_action, signal) => done(server.trySync(signal)),
    log_standby_snapshot: async (_action, signal) => {
      await server.logStandbySnapshot(signal);
      return null;
    },
    create_logical_slot: ({ slot, database, plugin, failover }, signal) =>
      server.createLogicalSlot({ name: slot, database, plugin, failover }, signal),
    create_template: async ({ slot, database }, signal) => {
      await server.createLogicalSlot({ name: slot, database, plugin: templatePlugin, failover: false }, signal);
      return null;
    },
    copy_from_template: ({ slot, ...request }, signal) => server.copyFromTemplate({ name: slot, ...request }, signal),
    set_failover: async ({ slot, failover }, signal) => {
      await server.setFailover({ name: slot, failover }, signal);
      return null;
    },
    move_idle_slot: ({ slot, database, plugin, from }, signal) =>
      server.moveIdleSlot({ name: slot, database, plugin, ...(from === undefined ? {} : { from }) }, signal),
    create_physical_slot: async ({ slot }, signal) => {
      await server.createPhysicalSlot({ name: slot }, signal);
      return null;
    },
    advance_logical_slot: ({ slot, database, target, catchUp }, signal) =>
      server.advanceLogicalSlot({ name: slot, database, target, catchUp }, signal),
    advance_physical_slot: ({ slot, target }, signal) => server.advancePhysicalSlot({ name: slot, target }, signal),
    probe_slot: ({ slot, database, target }, signal) => server.probeSlot({ name: slot, database, target }, signal),
    check_drained: ({ slot, database }, signal) => server.isDrained({ name: slot, database }, signal),
    drop_slot: async (
      { slot: name, type, role, ifDrainedIn: database, ifInvalidated = false, andRecreate = false },
      signal,
    ) => {
      if (database !== undefined && !(await server.isDrained({ name, database }, signal))) return false;
      const isGone = await server.dropSlot({ name, type, role, ifInvalidated }, signal);
      if (isGone && andRecreate) await server.createPhysicalSlot({ name }, signal);
      return isGone;
    },
    end_reader: async ({ slot }, signal) => {
      await server.endReader({ name: slot }, signal);
      return null;
    },
    save_ledger: async ({ ledger }) => {
      await server.writeLedger(ledger);
      return null;
    },
    claim_initialize: ({ session }, signal) =>
      transact(
        [
          { verb: 'check-not-exists', key: keys.initialize },
          { verb: 'check-not-exists', key: keys.leader },
          { verb: 'lock', key: keys.initialize, value: '', session },
        ],
        keys.initialize,
        signal,
      ),
    finish_initialize: ({ session, systemIdentifier }, signal) =>
      transact(
        [
          { verb: 'check-session', key: keys.initialize, session },
          { verb: 'unlock', key: keys.initialize, value: systemIdentifier, session },
        ],
        keys.initialize,
        signal,
      ),
    give_up_initialize: async ({ session }, signal) => {
      await transact(handBack(keys.initialize, session), keys.initialize, signal);
      return null;
    },
    publish_config: ({ session, text, index }, signal) => replace(session, keys.config, text, index, signal),
    publish_terms: ({ session, terms, index }, signal) =>
      replace(session, keys.terms, encodeTerms(terms), index, signal),
    publish_sync: ({ session, sync, index, settles }, signal) =>
      replace(session, keys.sync, encodeSync(sync, settles ? index : null), index, signal),
    publish_failsafe: async ({ session, members, index }, signal) => {
      const key = keys.failsafe;
      const write: TxnOperation =
        members === null
          ? { verb: 'delete-cas', key, index }
          : { verb: 'cas', key, value: encodeFailsafe(members), index };
      const written = await transact([{ verb: 'check-session', key: keys.leader, session }, write], key, signal);
      return members === null ? null : written;
    },
    publish_lease: (action, signal) => transact(publishLease(keys, action), keys.lease, signal),
    evict_leader: (action, signal) => transact(eviction(keys, action), keys.lease, signal),
    write_back: (action, signal) => {
      const operations = writeBack(keys, action);
      return transact(operations, operations[0]?.key ?? '', signal);
    },
    ask_failsafe: ({ members, call }, signal) => {
      if (peers === null) throw new Error('slotkeeper does not manage this server');
      return askOthers(peers, members, call, signal);
    },
    clear_failover: async ({ index }, signal) => {
      await transact([{ verb: 'delete-cas', key: keys.failover, index }], keys.failover, signal);
      return null;
    },
    bootstrap: ({ session, plan }, signal) => {
      // While this agent was suspended, another member may have begun a bootstrap. So the lock is checked before the server
      // opens.
      const mayOpen = () =>
        transact([{ verb: 'check-session', key: keys.initialize, session }], keys.initialize, signal);
      return done(owned().bootstrap(plan, mayOpen, signal));
    },
    clone: ({ source, url, methods, isAskedFor, config }, signal) =>
      done(owned().clone(source, url, signal, methods, isAskedFor, config)),
    restore_data: (_action, signal) => done(owned().restore(signal)),
    bring_slots: ({ request }, signal) => owned().bringSlots(request, signal),
    end_copy: () => {
      owned().endCopy();
      return Promise.resolve(null);
    },
    remove_data: async (action, signal) => {
      const obstacle = action.source === undefined ? null : await owned().copyObstacle(action.source, signal);
      if (obstacle !== null) throw new Error(`the data was not removed: ${obstacle}`);
      return done(owned().removeData(signal, action));
    },
    archive_wal: (_action, signal) => done(owned().archiveWal(signal)),
    start_server: ({ plan, term }, signal) => owned().start(plan, term, signal),
    stop_server: async ({ mode, successors }, signal) => {
      let confirmed: ReadonlyMap<string, Lsn> | null = null;
      await owned().stop(mode, signal, successors, (positions) => (confirmed = positions));
      return confirmed;
    },
    promote: async ({ session, term, newestTimeline, beyond, extension, advances = [] }, signal) => {
      // Checked in Consul itself, because the view may not show yet that the lock was lost.
      const checks: readonly TxnOperation[] = [
        { verb: 'check-session', key: keys.leader, session },
        { verb: 'check-index', key: keys.leader, index: term },
      ];
      await whileAdvancing({ server, clock }, advances, () => transact(checks, keys.leader, signal));
      const warnings: string[] = [];
      const skip = beyond === null ? null : { beyond, extension };
      await owned().promote(term, newestTimeline, skip, signal, (text) => warnings.push(text));
      return { warnings };
    },
    check_window: ({ range }, signal) => server.commitsIn(range, signal),
    reserve_wal: ({ reserve }, signal) => done(server.reserveWal(reserve, signal)),
    pass_positions: async ({ beyond }, signal) => {
      const warnings: string[] = [];
      const before = await (managed ?? server).passPositions(beyond, signal, (text) => warnings.push(text));
      return { before, warnings };
    },
    take_over_leader: ({ session, former }, signal) =>
      transact(
        [
          { verb: 'check-session', key: keys.leader, session: former },
          { verb: 'delete', key: keys.leader },
          { verb: 'lock', key: keys.leader, value: member, session },
        ],
        keys.leader,
        signal,
      ),
    checkpoint: (_action, signal) => done(owned().checkpoint(signal)),
    record_term: ({ term, led }, signal) => done(owned().recordTerm(term, led, signal)),
    record_scope: ({ scope }, signal) => done(owned().recordScope(scope, signal)),
    save_config: ({ text }, signal) => done(owned().saveConfig(text, signal)),
    follow: ({ plan }, signal) => done(owned().follow(plan, signal)),
    read_line: ({ source, systemIdentifier }, signal) => owned().readLine(source, systemIdentifier, signal),
    read_remote_slots: ({ question }, signal) => owned().readRemoteSlots(question, signal),
    compare_wal: ({ source, url }, signal) => owned().compareWal(source, url, signal),
    rewind: (action, signal) => done(owned().rewind(action.source, action.url, signal, action)),
    configure_server: ({ plan, recheck }, signal) =>
      owned().configure(plan, signal, recheck?.mode).catch(reportOrThrow),
    restart_server: ({ plan }, signal) => owned().restart(plan, signal),
  };
}

/**
 * Releases a lock that the session still holds, by deleting the key. So no lock delay follows, and nobody reads an outdated
 * value.
 */
export function handBack(key: string, session: string): readonly TxnOperation[] {
  return [
    { verb: 'check-session', key, session },
    { verb: 'delete', key },
  ];
}

async function done(work: Promise<unknown>): Promise<null> {
  await work;
  return null;
}
