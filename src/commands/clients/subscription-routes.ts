import { configIn } from '../../cluster/config.ts';
import { serversIn } from '../../postgres/connection/libpq.ts';
import { leaderName, type ClusterKeys } from '../../domain/cluster.ts';
import { slotRows } from '../slots/slot-rows.ts';
import type { SubscriptionThere } from './subscriber.ts';
import { type Colour, type Fitting, left, tableLines } from '../terminal/table.ts';
import { parseUrl } from '../../domain/url.ts';

export interface Server {
  readonly host: string;
  readonly port: number;
}

/** Whether two servers are one, however their hosts are written. */
export type IsSame = (a: Server, b: Server) => boolean;

/** A member as clients reach it. */
export interface MemberServer extends Server {
  readonly name: string;
  readonly leads: boolean;
  /** False = it is never promoted (`nofailover`). */
  readonly mayLead: boolean;
}

/**
 * Where a connection leads. `primary`: to the primary, also after a failover. `primary_now`: to the primary until the
 * next failover. `elsewhere`: to a standby, or nowhere. `unknown`: to an address that no member has, usually a proxy's.
 */
export type Goal = 'primary' | 'primary_now' | 'elsewhere' | 'unknown';

const colours: Readonly<Record<Goal, Colour>> = {
  primary: 'green',
  primary_now: 'yellow',
  elsewhere: 'red',
  unknown: 'yellow',
};

export interface Route {
  readonly goal: Goal;
  readonly words: string;
}

export function memberServers(keys: ClusterKeys): readonly MemberServer[] {
  const leader = leaderName(keys);
  return [...keys.members]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, { value: member }]) => {
      const address = parseUrl(member?.connUrl ?? '');
      if (member === null || address === undefined) return [];
      const { host, port } = address;
      return [{ name, host, port, leads: name === leader, mayLead: !member.tags.nofailover }];
    });
}

/** The server that a connection with these settings reaches. `service`: the name of the cluster in Consul's DNS. */
export function routeOf(
  connection: ReadonlyMap<string, string>,
  members: readonly MemberServer[],
  service: string,
  isSame: IsSame,
): Route {
  const servers = serversIn(connection);
  const isByDns = servers.some(({ host }) => /^(?:primary|master)\.([^.]+)\.service\./.exec(host)?.[1] === service);
  if (isByDns) return { goal: 'primary', words: "the primary, by Consul's DNS" };
  const reached = servers.flatMap((server) => members.filter((member) => isSame(server, member)));
  const [first] = reached;
  if (first === undefined) {
    const words = servers.map(({ host, port }) => `${host}:${port}`).join(', ');
    return { goal: 'unknown', words: `${words}, not a member` };
  }
  const names = reached.map(({ name }) => name).join(' or ');
  if (!['read-write', 'primary'].includes(connection.get('target_session_attrs') ?? '')) {
    // libpq stays with the first server that answers, also with a standby.
    return { goal: first.leads ? 'primary_now' : 'elsewhere', words: names };
  }
  if (members.every((member) => !member.mayLead || reached.includes(member)))
    return { goal: 'primary', words: 'the primary' };
  const leadsNow = reached.some(({ leads }) => leads);
  return { goal: leadsNow ? 'primary_now' : 'elsewhere', words: `the primary, if that is ${names}` };
}

/** One subscription, for people and programs. */
export interface SubscriptionRow {
  /** `host:port`. */
  readonly subscriber: string;
  readonly database: string;
  readonly subscription: string;
  readonly enabled: boolean;
  /** It hears from a server at the moment. */
  readonly receives: boolean;
  readonly leads_to: Goal;
  readonly route: string;
  readonly slot: string | null;
  /** Whether the slot is ready on every standby. */
  readonly ready: boolean;
  /** On which standbys it is not ready, and why. */
  readonly reason: string;
}

/** If no member has the address, only the slot tells whether the subscription reads from this cluster. */
export function readsFrom(
  keys: ClusterKeys,
  { subscription, connection }: SubscriptionThere,
  { goal }: Route,
): boolean {
  if (goal !== 'unknown') return true;
  const name = subscription.slot ?? '';
  const declared = configIn(keys)?.slots.get(name);
  const inConfig = declared?.type === 'logical' ? declared.database : null;
  const database = keys.status?.value?.extras?.logical.get(name)?.database ?? inConfig;
  return database !== null && database === (connection.get('dbname') ?? connection.get('user'));
}

export function subscriptionRow(keys: ClusterKeys, there: SubscriptionThere, route: Route): SubscriptionRow {
  const { address, subscription } = there;
  const { name, enabled, receiver, slot } = subscription;
  const standbys = slotRows(keys).filter((row) => row.slot === slot && row.role === 'replica');
  const lacking = standbys.filter(({ verdict }) => verdict !== 'ready');
  const why = lacking.map(({ member, verdict, reason }) => `${member}: ${reason === '' ? verdict : reason}`).join('; ');
  return {
    subscriber: `${address.host}:${address.port}`,
    database: address.database,
    subscription: name,
    enabled,
    receives: receiver !== null,
    slot,
    leads_to: route.goal,
    route: route.words,
    ready: standbys.length > 0 && lacking.length === 0,
    reason: standbys.length === 0 ? 'no standby has it: declare the slot' : why,
  };
}

export function subscriptionLines(rows: readonly SubscriptionRow[], fitting: Fitting): readonly string[] {
  if (rows.length === 0) return ['No subscription there reads from this cluster.'];
  const names = ['Subscriber', 'Database', 'Subscription', 'Connects to', 'Slot', 'On the standbys'];
  return tableLines(
    {
      title: null,
      columns: names.map(left),
      rows: rows.map((row) => [
        row.subscriber,
        row.database,
        row.subscription,
        { text: `${row.route}${stateOf(row)}`, colour: colours[row.leads_to] },
        row.slot ?? '',
        row.ready ? { text: 'ready', colour: 'green' } : { text: row.reason, colour: 'yellow' },
      ]),
    },
    fitting,
  );
}

function stateOf({ enabled, receives, leads_to }: SubscriptionRow): string {
  const state = { primary: '', primary_now: 'until a failover', elsewhere: 'not the primary', unknown: '' }[leads_to];
  const words = [state, enabled ? '' : 'disabled', enabled && !receives ? 'not connected' : ''];
  return words.flatMap((word) => (word === '' ? [] : [`, ${word}`])).join('');
}
