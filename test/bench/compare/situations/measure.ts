import type { Sandbox } from '../../../sandbox/processes.ts';
import type { Comparison } from '../options.ts';
import type { Measured } from '../results.ts';
import { situationContenders, type SituationContender, type SituationContenderName } from './contenders.ts';
import { startNativeSite } from './native-site.ts';
import { startObservedSite } from './observed-site.ts';
import { startPatroniSite } from './patroni-site.ts';
import { slot, type Site, type SiteOptions } from './site.ts';
import type { Situation } from './situations.ts';
import { Stage } from './stage.ts';

const starts: Readonly<
  Record<SituationContender['keeper'], (sandbox: Sandbox, options: SiteOptions) => Promise<Site>>
> = {
  observe: startObservedSite,
  beside: (sandbox, options) => startPatroniSite(sandbox, 'beside', options),
  patroni: (sandbox, options) => startPatroniSite(sandbox, 'patroni', options),
  native: startNativeSite,
};

/** One run on a new cluster. Throws if the state from which the situation begins is not reached. */
export async function measureSituation(
  sandbox: Sandbox,
  name: SituationContenderName,
  { isSynchronous, isDeclared, play }: Situation,
  comparison: Comparison,
): Promise<Measured> {
  const { keeper, isGated } = situationContenders[name];
  const { major, longTimeoutSeconds } = comparison;
  const site = await starts[keeper](sandbox, { major, isGated, isSynchronous, timeoutMs: longTimeoutSeconds * 1_000 });
  const stage = new Stage(site, comparison);
  const untilRow = (what: string, sql: string): Promise<unknown> =>
    stage.until(what, async () => (await site.primary.query(sql)).length > 0);
  await site.primary.query(`CREATE TABLE ${slot} (id int PRIMARY KEY); CREATE PUBLICATION ${slot} FOR TABLE ${slot}`);
  await stage.untilStreaming();
  try {
    if (isDeclared) {
      await site.declareSlot();
      const gated =
        "SELECT FROM pg_replication_slots WHERE failover AND current_setting('synchronized_standby_slots') <> ''";
      if (isGated) await untilRow('the gate', gated);
      await stage.start();
      if (typeof (await stage.timeToCopy(longTimeoutSeconds)) !== 'number')
        throw new Error(`the standby lacked the slot after ${longTimeoutSeconds} s`);
      await stage.untilStreaming();
      // Only now, because a standby that is restarted for its copy stops being synchronous.
      if (isSynchronous) {
        await untilRow('a synchronous standby', "SELECT FROM pg_stat_replication WHERE sync_state = 'sync'");
        await site.untilSynchronous?.();
      }
      await stage.untilConsumed();
      // An alert must come from the situation, and not be left from the setup.
      await stage.until('no alert', async () => {
        const problem = (await site.monitor?.problem()) ?? null;
        if (problem !== null) throw new Error(problem);
        return true;
      });
    }
    sandbox.progress('the situation begins');
    return await play(stage);
  } finally {
    await stage.stop();
  }
}
