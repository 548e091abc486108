import { existsSync } from 'node:fs';
import { agentSettings, systemClock as clock, openPorts } from '../../agent/ports.ts';
import { withTimeout } from '../../base/with-timeout.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { endsServer, obstacleText } from '../../domain/promotion-obstacle.ts';
import { furthestOf } from '../../domain/server.ts';
import { postmasterOf } from '../../manage/postgres/promotion/barrier.ts';
import { promoteBeyond } from '../../manage/postgres/promotion/promote-beyond.ts';
import { promoteFile, signalPromotion } from '../../manage/postgres/promotion/promote-signal.ts';
import { withoutReplayConflicts } from '../../manage/postgres/promotion/replay-conflicts.ts';
import { isInRecovery } from '../../manage/postgres/sql/recovery-state.ts';
import { connect, type Connection } from '../../postgres/connection/client.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { pause } from '../../postgres/control/pause.ts';
import { type DataDirectory, dataDirectory } from '../../postgres/files/data-directory.ts';
import { whileAdvancing } from '../../postgres/promotion/last-advances.ts';
import { forgetSkip } from '../../postgres/promotion/skip-window.ts';
import { isHeldByBarrier } from '../../postgres/promotion/suspension.ts';
import { lastAdvances } from '../../slots/view/final-positions.ts';
import { logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { dryTurn } from '../dry-turn.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';
import { announcePromotion } from './announce.ts';
import { checkCluster } from './check-cluster.ts';
import { releaseCaller } from './holder.ts';
import { lockPromotion, noLock } from './promotion-lock.ts';
import { skipTarget } from './skip-target.ts';

interface Options extends AgentFileOptions {
  readonly beyond: Lsn | null;
  readonly force: boolean;
  readonly prepare: boolean;
  /** The keys by which the operator has accepted what the promotion loses. */
  readonly confirmed?: ClusterKeys;
}

const pollMs = 10;
const connectMs = 5_000;
/** How long `--prepare` keeps the barrier up for a promotion that does not come. */
const requestWithinMs = 5_000;
/** How long a signal is deferred once the promotion has been requested. */
const deferredMs = 30_000;

const nextSteps = 'Next, run slotkeeper rejoin on every other host, and slotkeeper slots --history.';

/** Promotes the local standby or, with `prepare`, guards the caller's promotion of it. Throws if it is not promoted. */
export async function promoteStandby(options: Options, terminal: Terminal): Promise<void> {
  const { stop, deferSignals } = deferrableStop(terminal);
  const warn = (text: string): void => terminal.err(`slotkeeper: warning: ${text}`);
  const config = await agentConfig(options, terminal);
  const { name, ha, postgresql } = config;
  if (ha === 'manage' && !options.prepare)
    throw new UsageError('with ha: manage the agents promote; run slotkeeper switchover or slotkeeper failover');
  if (ha === 'beside' && !options.prepare)
    throw new UsageError('Patroni promotes in this cluster; run slotkeeper promote --prepare from its pre_promote');
  const ports = openPorts(config);
  const { consul, server, superuser } = ports;
  let lock = noLock;
  let connection: Connection | null = null;
  try {
    const isChecked = !options.force && !options.prepare;
    // Nothing is read before this, because it may wait.
    if (isChecked) lock = await lockPromotion(agentSettings(config, programVersion()), ports, warn, stop);
    const look = await server.look(stop);
    if (look.role === 'primary') {
      terminal.out(`${name} is already a primary.`);
      return;
    }
    let reading: Promise<View> | undefined;
    const readView = (): Promise<View> =>
      (reading ??= dryTurn(config, programVersion(), 'assumed', stop).then(({ view }) => view));
    if (isChecked) {
      const here = { name, port: postgresql.address.port, look };
      const doubted = await checkCluster({ ports, here, view: readView(), confirmed: options.confirmed, warn }, stop);
      // A failover tool has made its choice, and a refusal would leave the cluster without a primary.
      if (doubted !== null && terminal.confirm !== null) {
        await lock.release();
        if (!(await terminal.confirm(`Promote ${name} anyway?`)))
          throw new Error(`${name} was not promoted; slotkeeper status says what to do`);
        // Another standby may have been promoted while the question was open, so everything is read and checked again.
        await promoteStandby({ ...options, confirmed: doubted }, terminal);
        return;
      }
    }
    for (const obstacle of look.promotionObstacles ?? []) {
      if (endsServer(obstacle) && isChecked)
        throw new Error(`${name} was not promoted: ${obstacleText(obstacle)}; correct that first`);
      warn(obstacleText(obstacle));
    }
    const target = await skipTarget(readView, look, options.beyond, warn, stop);
    const directory = dataDirectory(postgresql.dataDir);
    const open = (signal: AbortSignal): Promise<Connection> =>
      connect(localAddress(postgresql), superuser(), { connectTimeoutMs: connectMs, statementTimeoutMs: 0 }, signal);
    const watched = { clock, connect: open };
    connection = await open(stop);
    const postmaster = await postmasterOf(directory, connection, stop);
    // Two failover hooks may run at once, and the second has waited at the first one's barrier.
    if (!(await connection.run(isInRecovery(), stop))) {
      terminal.out(`${name} is already a primary.`);
      return;
    }
    if (await isHeldByBarrier(directory.root, postmaster)) throw new Error(`${name} is already being promoted`);
    const announce = async (beyond: Lsn): Promise<void> => {
      if (logicalSlots(look).length > 0) await announcePromotion(consul, config, beyond, warn, stop);
    };
    const advances = (await reading?.then(lastAdvances, () => [])) ?? [];
    await whileAdvancing({ server, clock }, advances, () => announce(target?.beyond ?? furthestOf(look) ?? 0n));
    const request = (session: Connection): Promise<void> => {
      if (options.prepare) return untilRequested(directory, session, stop);
      deferSignals();
      return signalPromotion(directory, postmaster);
    };
    if (target === null) {
      await forgetSkip(directory);
      if (options.prepare) return;
      const session = connection;
      await request(session);
      await withoutReplayConflicts(watched, () => untilPrimary(session, stop));
      terminal.out(`Promoted ${name} without a WAL skip.`);
      terminal.out(nextSteps);
      await lock.untilReported();
      return;
    }
    // The next primary derives this one's ceiling from the announcement.
    const beforeOpening = async (beyond: Lsn): Promise<void> => {
      if (beyond > target.beyond) await announce(beyond);
    };
    const steps = { directory, clock, connection, target, request, beforeOpening, hasPatroni: options.prepare, warn };
    const { beyond, isSufficient } = await withoutReplayConflicts(watched, () => promoteBeyond(steps, stop));
    terminal.out(
      `Promoted ${name} ${beyond === null ? 'without a WAL skip' : `and skipped its WAL past ${formatLsn(beyond)}`}.`,
    );
    const commits = (await server.look(stop).catch(() => null))?.skipWindow?.commits;
    if (!isSufficient || (commits ?? 'none') !== 'none')
      warn('consumers that were ahead may miss changes; see slotkeeper slots --history');
    else if (commits === 'none') terminal.out('Verified: nothing committed before the skip.');
    if (!options.prepare) terminal.out(nextSteps);
    await lock.untilReported();
  } finally {
    await lock.release();
    consul.close();
    await Promise.all([connection?.close(), server.close()]);
  }
}

/** A promotion cannot be taken back once it is requested, and giving up then would open the server before the skip. */
function deferrableStop(terminal: Terminal): { readonly stop: AbortSignal; readonly deferSignals: () => void } {
  const stop = new AbortController();
  let isDeferred = false;
  const onSignal = (): void => {
    if (!isDeferred) {
      stop.abort(terminal.stop.reason);
      return;
    }
    terminal.err(
      `The promotion has begun, and is being completed for up to ${deferredMs / 1_000} s. If you interrupt it again, consumers may miss changes.`,
    );
    setTimeout(() => stop.abort(terminal.stop.reason), deferredMs).unref();
  };
  if (terminal.stop.aborted) onSignal();
  terminal.stop.addEventListener('abort', onSignal, { once: true });
  const deferSignals = (): void => {
    isDeferred = true;
    terminal.onHangup(() => undefined);
  };
  return { stop: stop.signal, deferSignals };
}

async function untilPrimary(connection: Connection, stop: AbortSignal): Promise<void> {
  while (await connection.run(isInRecovery(), stop)) await pause(clock, pollMs, stop);
}

/** Waits for the caller's `pg_ctl promote`. Without a barrier its file may be gone before it is seen. */
async function untilRequested(directory: DataDirectory, connection: Connection, stop: AbortSignal): Promise<void> {
  releaseCaller();
  const limit = withTimeout(stop, requestWithinMs);
  while (!existsSync(promoteFile(directory)) && (await connection.run(isInRecovery(), limit)))
    await pause(clock, pollMs, limit);
}
