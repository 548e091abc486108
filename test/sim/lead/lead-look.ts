import type { DrillRecord, DrillRecords } from '../../../src/domain/last-drill.ts';
import type { ReplicationClient, ServerLook } from '../../../src/domain/server.ts';
import type { Host } from './host.ts';
import type { LeadCluster } from './lead-cluster.ts';
import { parsedNames } from './writers.ts';

/** What a look shows besides what the server itself knows: who streams from it, and of which cluster it is. */
export function withClients(look: ServerLook, host: Host, cluster: LeadCluster): ServerLook {
  const settings = {
    ...look.settings,
    closedToWriters: host.isClosed,
    synchronousStandbyNames: host.synchronousStandbyNames ?? '',
    ...(host.faults.hasForeignGate && look.role === 'standby'
      ? { failoverSlotsExtension: { standbySlotNames: [look.settings.primarySlotName], standbySlotsMinConfirmed: -1 } }
      : {}),
  };
  // Every position of the simulator is durable.
  const data = { dataId: host.server.dataId, ...(look.currentLsn === null ? {} : { flushedLsn: look.currentLsn }) };
  const drills = host.faults.hasFailedDrill && look.role === 'standby' ? { drills: failedDrills(look) } : {};
  return {
    ...look,
    ...data,
    ...drills,
    settings,
    systemIdentifier: host.systemIdentifier,
    replication: clientsOf(host, cluster),
  };
}

function failedDrills({ slots }: ServerLook): DrillRecords {
  const failed: DrillRecord = {
    ...{ identity: null, incarnation: null, atWallMs: 0, transactions: 0, plugin: null, maxWalBytes: 0 },
    outcome: 'not_usable',
    reason: 'a WAL file is missing',
  };
  return { kind: 'read', slots: new Map(slots.map(({ name }) => [name, failed])) };
}

export function clientsOf(host: Host, cluster: LeadCluster): readonly ReplicationClient[] {
  const text = host.synchronousStandbyNames ?? '';
  const { count, names } = parsedNames(text);
  const isQuorum = /^\s*any\b/i.test(text);
  let chosen = 0;
  const streaming = [...cluster.hosts.values()].filter(
    ({ server }) => server.streaming && server.upstream === host.server,
  );
  const live = streaming.map(({ name, server }): ReplicationClient => {
    const isNamed = names.includes('*') || names.includes(name);
    const isChosen = isNamed && (isQuorum || chosen < count);
    if (isChosen) chosen += 1;
    return {
      applicationName: name,
      clientAddress: name,
      state: 'streaming',
      syncState: isChosen ? (isQuorum ? 'quorum' : 'sync') : isNamed ? 'potential' : 'async',
      sentLsn: server.received,
      replayLsn: server.replayed,
      flushLsn: server.received,
      slotName: server.primarySlotName === '' ? null : server.primarySlotName,
      sinceWallMs: null,
    };
  });
  const dead = (cluster.deadClients.get(host.name) ?? []).filter(
    (row) => !streaming.some(({ name }) => name === row.applicationName),
  );
  return [...live, ...dead].map((row) => {
    const flushed = row.flushLsn ?? 0n;
    return { ...row, unconfirmedBytes: host.server.position > flushed ? host.server.position - flushed : 0n };
  });
}
