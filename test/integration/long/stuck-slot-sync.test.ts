import { describe, expect, onTestFinished, test } from 'vitest';
import { systemClock as clock } from '../../../src/agent/ports.ts';
import { promoteBeyond } from '../../../src/manage/postgres/promotion/promote-beyond.ts';
import { requestPromotion } from '../../../src/manage/postgres/promotion/promote-signal.ts';
import { connect } from '../../../src/postgres/connection/client.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { isPending, processWith } from '../../../src/process/process-table.ts';
import { signal } from '../../../src/process/signals.ts';
import { nativeSince } from '../../../src/slots/view/method.ts';
import { startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { eventually } from '../../support/eventually.ts';
import { eachPostgresSince, localServer, never, settingsFor } from '../postgres/servers.ts';

describe.each(await eachPostgresSince(nativeSince))('a promotion on PostgreSQL $version', (postgres) => {
  test('ends a slot synchronization worker that does not stop, and keeps its barrier', async () => {
    const sandbox = await Sandbox.open();
    onTestFinished(() => sandbox.close());
    const primary = await startPrimary(sandbox, { name: 'one', postgres });
    const settings = { hot_standby_feedback: true };
    const standby = await startStandby(sandbox, { name: 'two', postgres, upstream: primary, settings });
    const local = localServer(standby);
    sandbox.atClose(() => local.close());
    await local.setUpstreamDatabase('postgres', never);
    await standby.alterSystem({ sync_replication_slots: true });
    const idle = `select pid from pg_stat_activity where backend_type = 'slotsync worker' and wait_event = 'ReplicationSlotsyncMain'`;
    const { pid } = await eventually(async () => (await standby.query<{ pid: number }>(idle))[0], {
      what: 'the worker',
    });
    // Only some releases hang by themselves, while the worker waits for the primary.
    const worker = processWith(pid)!;
    signal(worker, 'SIGSTOP');
    onTestFinished(() => void signal(worker, 'SIGCONT'));

    const { address, credentials } = settingsFor(standby);
    const connection = await connect(address, credentials, { connectTimeoutMs: 30_000, statementTimeoutMs: 0 }, never);
    onTestFinished(() => connection.close());
    const directory = dataDirectory(standby.dataDir);
    const target = { beyond: (await local.look(never)).receivedLsn! + 2n ** 25n };
    const warnings: string[] = [];
    const request = (): Promise<void> => requestPromotion(directory, never);
    const warn = (text: string): void => void warnings.push(text);
    const promoted = promoteBeyond({ directory, clock, connection, target, request, warn }, never);
    await eventually(() => isPending(worker, 'SIGTERM'), { what: 'the signal to the worker' });
    signal(worker, 'SIGCONT');
    expect(await promoted).toEqual({ ...target, isSufficient: true });
    expect(warnings).toEqual([]);
  }, 120_000);
});
