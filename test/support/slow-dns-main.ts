// Plays a failover while the name server is silent, and prints each step that has succeeded. It must run in network and mount
// namespaces of its own, in which the file in its first argument is mounted on /etc/hosts: see `suites/network/slow-dns.test.ts`.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import process from 'node:process';
import { addressesOf, keepAddress } from '../../src/names/lookup.ts';
import { isAllowed } from '../../src/report/http/allowlist.ts';
import { startCluster } from '../sandbox/cluster.ts';
import { Sandbox } from '../sandbox/processes.ts';
import { timeoutMs } from './cluster-state.ts';
import { eventually } from './eventually.ts';
import { untilSeenReplaying } from './managed-cluster.ts';
import { editFile } from './member-file.ts';

const [hostsFile = '', major = ''] = process.argv.slice(2);
const setHosts = (...lines: readonly string[]): Promise<void> =>
  writeFile(hostsFile, ['127.0.0.1 localhost', ...lines, ''].join('\n'));

const nameServer = createSocket('udp4').bind(53, '127.0.0.53');
await once(nameServer, 'listening');
const sandbox = await Sandbox.open();
try {
  keepAddress('moving.test', 'outage');
  for (const address of ['127.0.0.2', '127.0.0.3']) {
    await setHosts(`${address} moving.test`);
    const isFollowed = async (): Promise<boolean> => (await addressesOf('moving.test'))[0]?.address === address;
    await eventually(isFollowed, { what: 'the new address', timeoutMs });
  }
  console.log('ok: a changed address is followed');
  await setHosts();
  const members = ['http://dead.test:8008', 'http://moving.test:8008'];
  if (await isAllowed({ entries: [], includeMembers: true }, '127.0.0.3', members))
    console.log('ok: a member is admitted by its last address');
  await failOver();
} finally {
  nameServer.close();
  await sandbox.close();
}

async function failOver(): Promise<void> {
  await setHosts('127.0.0.1 consul.test alpha.test beta.test');
  const cluster = await startCluster(sandbox, {
    scope: 'test',
    ha: 'manage',
    major: Number(major),
    members: [
      { name: 'alpha', upstream: null },
      { name: 'beta', upstream: 'alpha' },
    ],
    agentConfig: { watchdog: { mode: 'off' } },
    consulFor: (_member, { port }) => Promise.resolve({ host: 'consul.test', port }),
  });
  const [alpha, beta] = [cluster.member('alpha'), cluster.member('beta')];
  for (const member of [alpha, beta]) {
    await editFile(member, ({ postgresql }) => {
      postgresql['connect_address'] = `${member.name}.test:${member.server.port}`;
      if (member === beta) postgresql['listen'] = `beta.test:${member.server.port}`;
    });
    await member.agent.start();
    await eventually(() => member.server.query('select'), { what: `the server of ${member.name}`, timeoutMs });
  }
  await untilSeenReplaying(cluster, 'alpha', 'beta');
  await eventually(
    async () => {
      const { members, lease } = await cluster.read();
      return members.get('beta')?.value?.extras?.candidacy?.unfit === null && JSON.stringify(lease).includes('beta');
    },
    { what: 'beta to be a candidate and a witness', timeoutMs },
  );

  // No name resolves any longer. The frozen agent keeps its keys, and does not start its server again.
  await setHosts();
  alpha.agent.process().freeze();
  await alpha.server.kill();
  await eventually(() => beta.server.query('select where not pg_is_in_recovery()').then((rows) => rows.length > 0), {
    what: 'the promotion of beta',
    timeoutMs: 2 * timeoutMs,
  })
    .catch(async (error: unknown) => {
      console.error(await beta.agent.log(), await beta.server.logTail(20));
      throw error;
    })
    .finally(() => alpha.agent.kill());
  console.log('ok: the standby has taken over');
}
