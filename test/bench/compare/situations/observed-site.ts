import process from 'node:process';
import { slotkeeperScript, startCluster } from '../../../sandbox/cluster.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { run } from '../../../sandbox/run.ts';
import { advisedSettings } from './contenders.ts';
import { slotkeeperMonitor } from './monitors.ts';
import { scope, slot, slotDeclaration, type Site, type SiteOptions } from './site.ts';

export async function startObservedSite(sandbox: Sandbox, options: SiteOptions): Promise<Site> {
  const cluster = await startCluster(sandbox, {
    scope,
    major: options.major,
    members: [
      { name: 'node1', upstream: null },
      { name: 'node2', upstream: 'node1' },
    ],
  });
  const [primary, standby] = [cluster.member('node1'), cluster.member('node2')];
  const configure = (logical: object): Promise<void> =>
    cluster.configure({
      slots: { node1: { type: 'physical' }, node2: { type: 'physical' }, ...logical },
      failover_slots: options.isGated ? advisedSettings : {},
    });
  await configure({});
  if (options.isSynchronous) await primary.server.alterSystem({ synchronous_standby_names: standby.name });
  await Promise.all([primary.agent.start(), standby.agent.start()]);
  const onStandby = (...args: readonly string[]): Promise<unknown> =>
    run(process.execPath, [slotkeeperScript(), ...args, '--config', standby.agent.configFile]);
  return {
    primary: primary.server,
    standby: standby.server,
    monitor: slotkeeperMonitor(cluster.consul, () => standby.agent.restUrl),
    declareSlot: () => configure({ [slot]: slotDeclaration }),
    kill: (server) => Promise.all([cluster.member(server.name).agent.kill(), server.kill()]),
    startStandby: () => Promise.all([standby.server.start(), standby.agent.start()]),
    rebuildStandby: () => onStandby('rejoin', '--rebuild', '--force'),
    promote: () => onStandby('promote'),
  };
}
