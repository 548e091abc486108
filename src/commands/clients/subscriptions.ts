import { lookup } from 'node:dns/promises';
import { describeError } from '../../base/errors.ts';
import { serviceNameIn } from '../../cluster/names.ts';
import { formatAddress, parseAddress } from '../../config/address.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { serversIn, targetOf, type Target } from '../../postgres/connection/libpq.ts';
import { redact } from '../../base/redact.ts';
import { withCluster } from '../cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { toJson } from '../terminal/json.ts';
import { redirect, subscriptionsAt, type SubscriptionThere } from './subscriber.ts';
import {
  type IsSame,
  memberServers,
  readsFrom,
  routeOf,
  type Server,
  type SubscriptionRow,
  subscriptionLines,
  subscriptionRow,
} from './subscription-routes.ts';
import type { Terminal } from '../terminal/terminal.ts';

export interface SubscriptionsOptions extends AccessOptions {
  /** Connection strings or services, as psql takes them. */
  readonly subscribers: readonly string[];
  readonly redirect: boolean;
  /** `host:port` of what leads to the primary; null = the members themselves. */
  readonly to: string | null;
  readonly force: boolean;
  readonly json: boolean;
}

interface Judged {
  readonly there: SubscriptionThere;
  readonly row: SubscriptionRow;
}

/**
 * `slotkeeper subscriptions`: which servers the subscriptions to this cluster connect to; `redirect` makes them follow
 * the primary from now on.
 */
export async function subscriptions(options: SubscriptionsOptions, terminal: Terminal): Promise<ExitCode> {
  const to = options.to === null ? null : parseAddress(options.to, 0);
  if (to === undefined) throw new UsageError(`invalid address ${JSON.stringify(options.to)}; use host:port`);
  const targets = await targetsOf(options.subscribers, terminal);
  return withCluster(options, terminal, async ({ keys, access }) => {
    const { found, hasFailed } = await readAll(targets, terminal);
    const members = memberServers(keys);
    const isSame = await comparison([...members, ...found.flatMap(({ connection }) => serversIn(connection))]);
    const judged = found.flatMap((there): readonly Judged[] => {
      const route = routeOf(there.connection, members, serviceNameIn(keys, access.scope), isSame);
      return readsFrom(keys, there, route) ? [{ there, row: subscriptionRow(keys, there, route) }] : [];
    });
    const rows = judged.map(({ row }) => row);
    const lines = options.json ? [toJson(rows)] : subscriptionLines(rows, terminal);
    // If a server did not answer, it may have subscriptions.
    if (options.json || rows.length > 0 || !hasFailed) for (const line of lines) terminal.out(line);
    const astray = judged.filter(({ row }) => row.leads_to === 'primary_now' || row.leads_to === 'elsewhere');
    if (!options.redirect || astray.length === 0) return hasFailed ? exitCodes.failure : exitCodes.ok;
    const servers = to === null ? members.filter(({ mayLead }) => mayLead) : [to];
    const isDone = await mend(astray, servers, isSame, options, terminal);
    return isDone && !hasFailed ? exitCodes.ok : exitCodes.failure;
  });
}

async function targetsOf(subscribers: readonly string[], { env }: Terminal): Promise<readonly Target[]> {
  if (subscribers.length === 0) throw new UsageError("name the subscribers as for psql, e.g. 'host=dwh user=postgres'");
  return Promise.all(
    subscribers.map((text, at) =>
      targetOf(text, env).catch((error: unknown) => {
        throw new UsageError(`subscriber ${at + 1}: ${describeError(error)}`);
      }),
    ),
  );
}

/** A subscriber that does not answer does not keep the others from being shown. */
async function readAll(
  targets: readonly Target[],
  terminal: Terminal,
): Promise<{ readonly found: readonly SubscriptionThere[]; readonly hasFailed: boolean }> {
  const found: SubscriptionThere[] = [];
  let hasFailed = false;
  for (const target of targets) {
    try {
      found.push(...(await subscriptionsAt(target, terminal.stop)));
    } catch (error) {
      hasFailed = true;
      terminal.err(`slotkeeper: ${redact(describeError(error))}`);
    }
  }
  return { found, hasFailed };
}

/** Whether two servers are the same one: one may be written as a name, and the other as an address. */
async function comparison(servers: readonly Server[]): Promise<IsSame> {
  const known = new Map<string, readonly string[]>();
  const learn = async (host: string): Promise<void> => {
    const found = host.startsWith('/') ? [] : await lookup(host, { all: true }).catch(() => []);
    known.set(host, [host.toLowerCase(), ...found.map(({ address }) => address)]);
  };
  await Promise.all([...new Set(servers.map(({ host }) => host))].map(learn));
  const namesOf = ({ host }: Server): readonly string[] => known.get(host) ?? [host];
  return (a, b) => a.port === b.port && namesOf(a).some((name) => namesOf(b).includes(name));
}

/** False = not done, or not all of it. */
async function mend(
  astray: readonly Judged[],
  servers: readonly Server[],
  isSame: IsSame,
  { force, json }: Pick<SubscriptionsOptions, 'force' | 'json'>,
  terminal: Terminal,
): Promise<boolean> {
  const where = servers.map((server) => formatAddress(server)).join(', ');
  const nameOf = ({ row }: Judged): string => `${row.subscription} in ${row.database} on ${row.subscriber}`;
  const question = `Redirect ${astray.map(nameOf).join(', ')} to the primary, at ${where}?`;
  if (!force && !(await confirmed(terminal, question))) return false;
  let isDone = true;
  for (const one of astray) {
    try {
      // A server keeps the name that the subscription has for it: its certificate may be for that one.
      const known = serversIn(one.there.connection);
      const named = servers.map((server) => known.find((it) => isSame(it, server)) ?? server);
      await redirect(one.there, named, terminal.stop);
      const result = one.there.subscription.enabled
        ? 'reads from the primary'
        : 'was redirected; it is disabled, so its connection was not tested';
      // With `--json`, standard output contains only JSON.
      (json ? terminal.err : terminal.out)(`Success: ${nameOf(one)} ${result}`);
    } catch (error) {
      isDone = false;
      terminal.err(`Failed: ${nameOf(one)} (${redact(describeError(error))})`);
    }
  }
  return isDone;
}
