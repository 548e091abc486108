import process from 'node:process';
import { shellWord } from '../../../../src/base/quote.ts';
import { slotkeeperScript, startCluster, type SandboxMember } from '../../../sandbox/cluster.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { eventually } from '../../../support/eventually.ts';
import { editFile } from '../../../support/member-file.ts';
import { patroniOf, writeCommonFile } from '../../../support/patroni/agent.ts';
import { startBeside } from '../../../support/patroni/beside.ts';
import { fetchPatroni } from '../../../support/patroni/fetch.ts';
import { advisedSettings } from './contenders.ts';
import { patroniMonitor, slotkeeperMonitor } from './monitors.ts';
import { scope, slot, slotDeclaration, type Site, type SiteOptions } from './site.ts';

interface Host {
  readonly patroni: ReturnType<typeof patroniOf>;
  readonly agent: Awaited<ReturnType<typeof startBeside>> | null;
}

/** Patroni manages the servers at its default timing, and `keeper` the slot. */
export async function startPatroniSite(
  sandbox: Sandbox,
  keeper: 'patroni' | 'beside',
  { major, isGated, isSynchronous, timeoutMs }: SiteOptions,
): Promise<Site> {
  const configWith = (slots: object): Record<string, unknown> => ({
    synchronous_mode: isSynchronous,
    postgresql: { use_slots: true, parameters: { wal_level: 'logical' } },
    ...(keeper === 'patroni'
      ? { slots }
      : { ignore_slots: [{ type: 'logical' }], failover_slots: { slots, ...(isGated ? advisedSettings : {}) } }),
  });
  const cluster = await startCluster(sandbox, {
    scope,
    major,
    ha: 'manage',
    dynamicConfig: configWith({}),
    agentUser: 'server',
    members: ['node1', 'node2'].map((name) => ({ name, upstream: null })),
  });
  const [primary, standby] = [cluster.member('node1'), cluster.member('node2')];
  const hosts = new Map<string, Host>();
  const untilOk = (member: SandboxMember, path: string, request: RequestInit = {}): Promise<unknown> =>
    eventually(async () => (await fetch(`${member.agent.restUrl}/${path}`, request)).ok, {
      what: `/${path} of ${member.name}`,
      timeoutMs,
    });
  const start = async (member: SandboxMember): Promise<void> => {
    const patroni = patroniOf(sandbox, await fetchPatroni(), member);
    await patroni.start();
    await untilOk(member, member === primary ? 'primary' : 'replica');
    hosts.set(member.name, { patroni, agent: keeper === 'beside' ? await startBeside(sandbox, member) : null });
  };
  for (const member of [primary, standby]) {
    await writeCommonFile(member);
    await editFile(member, (file) => {
      delete file.ha;
      const prepare = [process.execPath, slotkeeperScript(), 'promote', '--prepare', member.agent.configFile];
      const hook = `${prepare.map(shellWord).join(' ')} || true`;
      if (isGated) file.postgresql['pre_promote'] = `sh -c ${shellWord(hook)}`;
    });
    await start(member);
  }
  return {
    primary: primary.server,
    standby: standby.server,
    monitor:
      keeper === 'beside'
        ? slotkeeperMonitor(cluster.consul, () => hosts.get(standby.name)!.agent!.restUrl)
        : patroniMonitor(standby.agent.restUrl),
    declareSlot: () => cluster.configure(configWith({ [slot]: slotDeclaration })),
    // Patroni promotes only a standby that its key `sync` names.
    untilSynchronous: () => untilOk(standby, 'synchronous'),
    kill: (server) => {
      const { patroni, agent } = hosts.get(server.name)!;
      return Promise.all([server.kill(), patroni.kill(), agent?.kill()]);
    },
    startStandby: () => start(standby),
    rebuildStandby: async () => {
      const started = 'SELECT pg_postmaster_start_time()::text AS at';
      const [before] = await standby.server.query<{ at: string }>(started);
      await untilOk(standby, 'reinitialize', { method: 'POST', body: JSON.stringify({ force: true }) });
      await eventually(async () => (await standby.server.query<{ at: string }>(started))[0]?.at !== before?.at, {
        what: 'the rebuilt standby',
        timeoutMs,
      });
    },
    promote: () => Promise.resolve(),
  };
}
