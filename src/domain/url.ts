// The addresses in connection URLs and REST URLs.

/** An IPv6 host has no brackets. */
export interface UrlAddress {
  readonly host: string;
  readonly port: number;
}

interface UrlParts {
  /** The user's name and password, as they stand before the `@`. */
  readonly user?: string;
  /** Hosts with their ports, separated by commas. */
  readonly servers?: string;
  readonly path?: string;
  readonly query?: string;
}

/** libpq's rules for a URL: the part before the first `@` may contain anything but a slash. */
export function urlParts(url: string): UrlParts | undefined {
  return /^postgres(?:ql)?:\/\/(?:(?<user>[^@/]*)@)?(?<servers>[^/?]*)(?:\/(?<path>[^?]*))?(?:\?(?<query>.*))?$/s.exec(
    url,
  )?.groups;
}

/** The hosts and ports of a URL, still percent-encoded and empty where omitted; undefined = malformed. */
export function serversIn(servers: string): readonly { readonly host: string; readonly port: string }[] | undefined {
  const matches = servers.split(',').map((one) => /^(?:\[([^\]]+)\]|([^:[\]]*))(?::(.*))?$/.exec(one));
  if (matches.includes(null)) return undefined;
  return matches.map((match) => ({ host: match?.[1] ?? match?.[2] ?? '', port: match?.[3] ?? '' }));
}

/**
 * Where a member's `conn_url` points. Undefined when it is not a connection URL with a host. User, password and every
 * setting but `host` and `port` are left out: other members write that key, and the agent uses its own credentials.
 * The class `URL` is not used because, unlike libpq, it rewrites IPv6 addresses and rejects zones and lists of hosts.
 */
export function parseUrl(url: string): (UrlAddress & { readonly database: string }) | undefined {
  const { servers = '', path = '', query = '' } = urlParts(url) ?? {};
  const [server] = serversIn(servers) ?? [];
  if (server === undefined) return undefined;
  const settings = new URLSearchParams(query);
  const host = firstOf(settings.get('host') ?? decoded(server.host));
  const port = portOf(firstOf(settings.get('port') ?? (server.port === '' ? '5432' : server.port)));
  const database = decoded(path);
  // The host is written to configuration files, where a line break would begin another setting.
  if (host === null || /\p{Cc}/u.test(host) || port === null || database === undefined) return undefined;
  return { host, port, database: database === '' ? 'postgres' : database };
}

/** Where a member's `api_url` points, as an HTTP client reads it; null = it is not a URL. */
export function restAddressOf(url: string): UrlAddress | null {
  if (!URL.canParse(url)) return null;
  const { hostname, port, protocol } = new URL(url);
  const defaultPort = protocol === 'https:' ? 443 : 80;
  return { host: hostname.replaceAll(/[[\]]/g, ''), port: port === '' ? defaultPort : Number(port) };
}

/** Compares hosts without resolving them. Different spellings of one IPv6 address are equal. */
export function isSameHost(a: string, b: string | null): boolean {
  const canonical = (host: string): string =>
    host.includes(':') ? (restAddressOf(`http://[${host}]`)?.host ?? host) : host;
  return b !== null && (a === b || canonical(a) === canonical(b));
}

export function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

export function portOf(text: string | null): number | null {
  if (text === null || !/^\d{1,5}$/.test(text)) return null;
  const port = Number(text);
  return port > 0 && port < 65_536 ? port : null;
}

export function firstOf(list: string | undefined): string | null {
  const value = list?.split(',')[0]?.trim() ?? '';
  return value === '' ? null : value;
}

/** Pairs comma-separated hosts with one port for all, or one for each, as libpq does. Undefined = they do not fit together. */
export function serversInLists(hosts: string, ports: string): readonly [UrlAddress, ...UrlAddress[]] | undefined {
  const [names = [], numbers = []] = [hosts, ports].map((list) => list.split(',').map((part) => part.trim()));
  if (numbers.length !== 1 && numbers.length !== names.length) return undefined;
  const servers = names.flatMap((host, index) => {
    const port = portOf(numbers[index] ?? numbers[0] ?? null);
    return host === '' || /\p{Cc}/u.test(host) || port === null ? [] : [{ host, port }];
  });
  const [first, ...others] = servers;
  return first === undefined || servers.length < names.length ? undefined : [first, ...others];
}

/** An address that may have alternatives. */
export type Servers = UrlAddress & { readonly alternatives?: readonly UrlAddress[] };

export function eachServer({ host, port, alternatives = [] }: Servers): readonly [UrlAddress, ...UrlAddress[]] {
  return [{ host, port }, ...alternatives];
}

/** libpq's settings `host` and `port`. */
export function serverLists(servers: Servers): { readonly host: string; readonly port: string } {
  const all = eachServer(servers);
  return { host: all.map(({ host }) => host).join(','), port: all.map(({ port }) => port).join(',') };
}
