import type { Sandbox } from '../../../sandbox/processes.ts';
import { synchronizeSlots } from '../../native.ts';
import { startPair } from '../../scale-pair.ts';
import { slot, type Site, type SiteOptions } from './site.ts';

export async function startNativeSite(sandbox: Sandbox, { major, isGated, isSynchronous }: SiteOptions): Promise<Site> {
  const pair = await startPair(sandbox, {
    major,
    keeper: { kind: 'native' },
    maxReplicationSlots: 20,
    synchronous: isSynchronous,
    dcs: {},
    prepare: () => Promise.resolve(),
  });
  const { primary, standby } = pair;
  if (!isGated) await primary.alterSystem({ synchronized_standby_slots: null });
  return {
    primary,
    standby,
    monitor: null,
    declareSlot: () => pair.addSlot(slot, 'postgres'),
    kill: (server) => server.kill(),
    startStandby: () => standby.start(),
    rebuildStandby: async () => {
      await standby.rejoin(primary);
      // The backup has the primary's list, which would block the consumer after a promotion.
      await standby.alterSystem({ synchronized_standby_slots: null });
      await synchronizeSlots(standby, primary);
    },
    promote: () => standby.promote(),
  };
}
