import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { Sandbox } from '../../sandbox/processes.ts';
import { isRunning, untilGone } from '../../sandbox/system.ts';
import { eventually } from '../../support/eventually.ts';
import { Network } from '../../support/network/network.ts';

async function twoHosts(): Promise<Network> {
  const sandbox = await Sandbox.open();
  onTestFinished(() => sandbox.close());
  return Network.build(sandbox, ['n1', 'n2']);
}

/** Nothing listens on n2, so its answer is a refusal. */
async function answers(network: Network, port: number): Promise<boolean> {
  const script = `timeout 4 bash -c '</dev/tcp/n2/${port}'; echo $?`;
  const timedOut = '124\n';
  return (await network.machine('n1').run({ command: 'bash', args: ['-c', script] })) !== timedOut;
}

test('a cut port and a host without power are silent, and only in their own lab', async () => {
  const [network, other] = await Promise.all([twoHosts(), twoHosts()]);
  await network.cut('n1', ['n2'], { ports: '5432' });
  expect([await answers(network, 5432), await answers(network, 8008), await answers(other, 5432)]).toEqual([
    false,
    true,
    true,
  ]);
  await network.heal();
  expect(await answers(network, 5432)).toBe(true);
  await network.powerOff(['n2']);
  expect(await answers(network, 5432)).toBe(false);
  // A host keeps its packet loss across a boot.
  await network.drop(['n1'], ['n2'], { ports: '8008' });
  await network.powerOn('n2');
  expect([await answers(network, 5432), await answers(network, 8008)]).toEqual([true, false]);
});

test("a host has no route except to the lab's subnet", async () => {
  const routes = await (await twoHosts()).machine('n1').configure('ip -json route');
  expect(JSON.parse(routes)).toMatchObject([{ dst: '192.0.2.0/28', dev: 'eth0' }]);
});

test('nothing is left after the process that owns a network is killed', async () => {
  const main = fileURLToPath(new URL('../../support/network/holder-main.ts', import.meta.url));
  const holder = spawn(process.execPath, ['--import', 'tsx', main], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void holder.kill());
  const printed: unknown[] = await once(holder.stdout, 'data', { signal: AbortSignal.timeout(90_000) });
  const { folder, pids } = JSON.parse(String(printed[0])) as { folder: string; pids: number[] };
  // Process 1, its sleep and the daemon.
  expect(pids.filter(isRunning)).toHaveLength(3);
  holder.kill('SIGKILL');
  expect(await untilGone(pids, 60_000)).toBe(true);
  await eventually(() => !existsSync(folder), { what: "the removal of the sandbox's folder", timeoutMs: 60_000 });
});
