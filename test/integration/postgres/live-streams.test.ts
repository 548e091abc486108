// Both servers report a stream that hangs as `streaming`, so only new WAL shows that it works.

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Host } from '../../../src/commands/host/host-command.ts';
import type { Primary } from '../../../src/commands/rejoin/postgres/primary.ts';
import { untilStreaming } from '../../../src/commands/rejoin/postgres/until-streaming.ts';
import type { Spares } from '../../../src/domain/spare-standbys.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { requireSpares } from '../../../src/slots/postgres/copy/require-spares.ts';
import { type PostgresServer, startPrimary, startStandby } from '../../sandbox/postgres-server.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { signalProcess } from '../../sandbox/system.ts';
import { untilSynchronous } from '../../support/cluster-state.ts';
import { oneInCi } from '../../support/extent.ts';
import { eachPostgres, localServer, never, settingsFor } from './servers.ts';

describe.each(oneInCi('first', await eachPostgres()))('evidence of a stream, PostgreSQL $version', (postgres) => {
  let sandbox: Sandbox;
  let primary: PostgresServer;
  let beta: PostgresServer;
  let gamma: PostgresServer;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    primary = await startPrimary(sandbox, { name: 'alpha', postgres });
    beta = await startStandby(sandbox, { name: 'beta', postgres, upstream: primary });
    gamma = await startStandby(sandbox, { name: 'gamma', postgres, upstream: primary });
    await primary.alterSystem({ synchronous_standby_names: 'ANY 1 (beta, gamma)', wal_sender_timeout: 0 });
    await untilSynchronous(primary, ['beta', 'gamma']);
  });
  afterAll(() => sandbox.close());

  async function hangStream(standby: PostgresServer): Promise<void> {
    await standby.untilReplayed(primary);
    const [receiver] = await standby.query<{ pid: number }>('select pid from pg_stat_wal_receiver');
    signalProcess(receiver!.pid, 'SIGSTOP');
    onTestFinished(() => void signalProcess(receiver!.pid, 'SIGCONT'));
  }

  /** The settings of a server, with a clock that runs `factor` times as fast. */
  function settingsAt(server: PostgresServer, factor: number) {
    const { clock } = settingsFor(server);
    return settingsFor(server, { clock: { ...clock, monotonicMs: () => factor * performance.now() } });
  }

  const allSpares: readonly Spares[] = [
    { kind: 'listed', ownSlot: 'beta' },
    { kind: 'members', names: ['gamma'] },
  ];

  test.for(allSpares)('a standby is a spare only while it confirms new WAL ($kind)', async (spares) => {
    await requireSpares(settingsAt(beta, 0.1), primary.connUrl(), spares, never);
    await hangStream(gamma);
    await expect(requireSpares(settingsAt(beta, 2), primary.connUrl(), spares, never)).rejects.toThrow(
      'gamma did not confirm new WAL',
    );
  });

  test('with remote_apply for a role, a spare must also replay that WAL', async () => {
    const check = (factor: number) => requireSpares(settingsAt(beta, factor), primary.connUrl(), allSpares[0]!, never);
    await gamma.alterSystem({ wal_receiver_status_interval: '1h' });
    await primary.query('create role reader; alter role reader set synchronous_commit = remote_apply');
    await check(0.1);
    await gamma.query('select pg_wal_replay_pause()');
    onTestFinished(async () => {
      await gamma.query('select pg_wal_replay_resume()');
    });
    // The pause begins after the next record.
    await expect.poll(() => check(2).catch(String), { timeout: 30_000 }).toContain('gamma did not confirm');
    await primary.query('drop role reader');
    await check(0.1);
  });

  test('rejoin accepts a stream only if new WAL arrives', async () => {
    const server = localServer(beta);
    onTestFinished(() => server.close());
    const place = { directory: dataDirectory(beta.dataDir), log: join(beta.home, 'rejoin.log') };
    const alpha = { name: 'alpha', address: { host: primary.host, port: primary.port } } as Primary;
    const rejoinAt = (factor: number) => {
      const work = { place, settings: settingsAt(beta, factor) };
      const host = { config: { name: 'beta' }, work, ports: { server }, stop: never } as unknown as Host;
      return untilStreaming(host, alpha, 'beta');
    };
    expect(await rejoinAt(1)).toMatchObject({ role: 'standby' });
    await hangStream(beta);
    await expect(rejoinAt(15)).rejects.toThrow('not shown to stream from alpha');
  });
});
