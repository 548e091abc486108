import { leaderName } from '../../domain/cluster.ts';
import { versionText } from '../../domain/version.ts';
import { type Found, knownScope } from './found.ts';
import type { Manager } from './postgres/introduction.ts';

const managerWords: Readonly<Record<Manager, string>> = {
  patroni: 'Patroni manages this cluster. slotkeeper manages only its logical slots.',
  repmgr: 'repmgr manages this cluster. slotkeeper follows whichever server it promotes.',
  pg_auto_failover: 'pg_auto_failover manages this cluster. slotkeeper follows whichever server it promotes.',
};

/** What was found on this host, for a person to compare with what he knows. */
export function summaryLines(found: Found): readonly string[] {
  const { says, socketFolder } = found.server;
  const { upstream, standbys, manager } = says;
  const through = (slot: string | null): string => (slot === null ? 'without a slot' : `through the slot ${slot}`);
  const place = socketFolder === null ? `port ${says.port}` : `${socketFolder}, port ${says.port}`;
  const scope = knownScope(found);
  const leader = scope === null ? null : leaderName(found.clusters.get(scope) ?? noCluster);
  return [
    `PostgreSQL ${versionText(says.versionNum)}, a ${says.role}, at ${place}`,
    `  data:          ${says.dataDir}`,
    ...(says.configFile.startsWith(`${says.dataDir}/`) ? [] : [`  configuration: ${says.configFile}`]),
    ...(upstream === null ? [] : [`  streams from ${upstream.host}:${upstream.port} ${through(upstream.slot)}`]),
    ...standbys.map(({ name, address, slot }) => {
      const host = address ?? 'this host';
      return `  ${isGiven(name) ? `${name} (${host})` : host} streams from it ${through(slot)}`;
    }),
    ...(manager === null ? [] : [managerWords[manager]]),
    ...(scope === null ? [] : [`Found the cluster in Consul: ${scope}${leader === null ? '' : `, leader ${leader}`}`]),
  ];
}

/** Whether somebody has named that standby. Otherwise the name is that of the program, or the default of Debian's packages. */
function isGiven(name: string): boolean {
  return name !== 'walreceiver' && !/^\d+\//.test(name);
}

const noCluster = { leader: null } as Parameters<typeof leaderName>[0];
