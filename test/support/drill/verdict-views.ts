import { spawn } from 'node:child_process';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { type SandboxCluster, slotkeeperScript } from '../../sandbox/cluster.ts';
import { timeoutMs, untilReady, untilVerdict } from '../cluster-state.ts';
import { drill, type DrillPlace } from './command.ts';

/** Whatever the exit status is. */
function printed(...words: readonly string[]): Promise<string> {
  return text(spawn(process.execPath, [slotkeeperScript(), ...words], { stdio: ['ignore', 'pipe', 'ignore'] }).stdout);
}

function shows(view: () => Promise<string>, pattern: RegExp): Promise<void> {
  return expect.poll(view, { timeout: timeoutMs, interval: 250 }).toMatch(pattern);
}

/**
 * A drill fails, every view shows that, and the runbook's advice ends it. The cluster has the idle pgoutput slot `orders` for the
 * table and the publication of that name, which is the only one in the database `postgres`.
 */
export async function expectFailureInEveryView(cluster: SandboxCluster, place: DrillPlace): Promise<void> {
  const primary = cluster.member('alpha').server;
  const { agent, server: standby } = cluster.member('beta');
  const drilled = async (): Promise<number | null> => {
    await standby.untilReplayed(primary);
    return (await drill(place, '--slot', 'orders', '--wait', '0')).code;
  };
  const get = (url: string) => async (): Promise<string> =>
    (await fetch(url, { headers: { accept: 'text/html' } })).text();
  const command = (name: string) => (): Promise<string> => printed(name, '--config', agent.configFile);
  const withFile = (name: string) => (): Promise<string> => printed(name, agent.configFile);

  await primary.query('drop publication orders');
  expect(await drilled()).toBe(1);
  await agent.kill();
  await agent.start();
  // The new agent's own answer comes first, because Consul may still have its predecessor's.
  await shows(get(`${agent.restUrl}/metrics`), /^slotkeeper_slot_reason\{.*slot="orders".*code="drill_failed"\} 1$/m);
  await untilVerdict(cluster, 'beta', 'orders', 'not_ready', /^in the last drill, it was not usable .*publication/);
  const { host, port } = cluster.consul.address;
  const failure = /in the last drill/;
  await shows(get(`${agent.restUrl}/metrics`), /^slotkeeper_slot_drill_age_seconds\{.*outcome="not_usable"\} \d/m);
  await shows(get(`${agent.restUrl}/slots`), /"drill": ?\{\s*"outcome": ?"not_usable"/);
  await shows(get(`${agent.restUrl}/`), /Drill: not usable, /);
  await shows(get(`http://${host}:${port}/v1/health/state/warning`), failure);
  await Promise.all([
    shows(command('slots'), /orders .* beta .* not ready .* not usable, /),
    shows(command('status'), failure),
    shows(withFile('doctor'), failure),
    shows(withFile('ready'), /not known to be ready here: orders$/m),
  ]);

  await primary.query('create publication orders for table orders');
  expect(await drilled()).toBe(0);
  await untilReady(cluster, ['orders'], ['beta'], 'alpha');
  await shows(
    get(`${agent.restUrl}/metrics`),
    /^slotkeeper_slot_drill_age_seconds\{.*"orders".*outcome="identical"\} \d/m,
  );
}
