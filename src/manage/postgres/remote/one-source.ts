import type { Upstream } from '../../../domain/lead.ts';
import { eachServer } from '../../../domain/url.ts';
import { chooseServer } from '../../../postgres/connection/choose-server.ts';
import { connect } from '../../../postgres/connection/client.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { replicationRole } from '../conf/upstream-conf.ts';

/** Reduces a source with several servers to one, so that all steps of a copy or a rewind use the same. */
export async function oneSource(work: ManagedContext, source: Upstream, signal: AbortSignal): Promise<Upstream> {
  const { connectMs, lookMs } = work.settings.timeouts;
  const options = { connectTimeoutMs: connectMs, statementTimeoutMs: lookMs, replication: 'physical' } as const;
  const server = await chooseServer(
    eachServer(source),
    (one) => connect({ ...one, database: 'replication' }, replicationRole(work), options, signal),
    signal,
  );
  return { member: source.member, slot: source.slot, ...server };
}
