import { decoded, firstOf, parseUrl, portOf, serversIn, type UrlAddress, urlParts } from '../../domain/url.ts';

/**
 * Host and port of a connection string in PostgreSQL's `key = 'value'` form or of a URL (`primary_conninfo` may be
 * either). Null if the string has none, or is invalid. Of several hosts, the first is used. The rest of the string is
 * ignored, because it may contain a password.
 */
export function upstreamOf(conninfo: string): { readonly host: string | null; readonly port: number | null } {
  const address = isUrl(conninfo) ? parseUrl(conninfo) : undefined;
  if (address !== undefined) return { host: address.host, port: address.port };
  const values = keywordsOf(conninfo);
  const host = firstOf(values.get('host')) ?? firstOf(values.get('hostaddr'));
  return { host, port: portOf(firstOf(values.get('port'))) };
}

/** Every server that libpq would try for a connection string in either form. It prefers `hostaddr` to `host`. */
export function serversOf(conninfo: string): readonly UrlAddress[] {
  const settings = settingsOf(conninfo);
  const [hosts = [], addresses = [], ports = []] = ['host', 'hostaddr', 'port'].map((name) =>
    (settings?.get(name) ?? '').split(',').map(firstOf),
  );
  return (addresses.length > hosts.length ? addresses : hosts).flatMap((_each, at) => {
    const host = addresses[at] ?? hosts[at] ?? null;
    return host === null ? [] : [{ host, port: portOf(ports[ports.length === 1 ? 0 : at] ?? null) ?? 5432 }];
  });
}

/** The database that a connection string in either form names; null = it names none. */
export function databaseOf(conninfo: string): string | null {
  const named = isUrl(conninfo) ? databaseOfUrl(conninfo) : keywordsOf(conninfo).get('dbname');
  return named === undefined || named === '' ? null : named;
}

/** Whether a connection string in either form holds a password, the server's or that of a client key. */
export function hasPassword(conninfo: string): boolean {
  if (!isUrl(conninfo))
    return ['password', 'sslpassword'].some((name) => (keywordsOf(conninfo).get(name) ?? '') !== '');
  const { user = '', query = '' } = urlParts(conninfo) ?? {};
  return /:./s.test(user) || /(?:^|&)(?:ssl)?password=[^&]/.test(query);
}

/** A connection string in either form with `database` at its end, because libpq uses the last `dbname`. */
export function withDatabase(conninfo: string, database: string): string {
  if (!isUrl(conninfo)) return `${conninfo} dbname='${database.replaceAll(/[\\']/g, '\\$&')}'`;
  const query = urlParts(conninfo)?.query;
  const separator = query === undefined ? '?' : query === '' ? '' : '&';
  return `${conninfo}${separator}dbname=${encodeURIComponent(database)}`;
}

function databaseOfUrl(url: string): string | undefined {
  const { path = '', query = '' } = urlParts(url) ?? {};
  const settings = query.split('&').filter((setting) => setting.startsWith('dbname='));
  return decoded(settings.at(-1)?.slice('dbname='.length) ?? path);
}

/**
 * Every setting of a connection string in either form, as libpq reads it: the last one of a name wins, and a URL's
 * `ssl=true` means `sslmode=require`. Undefined if libpq would refuse the string.
 */
export function settingsOf(conninfo: string): ReadonlyMap<string, string> | undefined {
  if (isUrl(conninfo)) return settingsOfUrl(conninfo);
  const read = [...conninfo.matchAll(keyword)].reduce((length, [text]) => length + text.length, 0);
  return conninfo.slice(read).trim() === '' ? keywordsOf(conninfo) : undefined;
}

/** Settings as a connection string, for `settingsOf` and libpq. */
export function conninfoOf(settings: ReadonlyMap<string, string>): string {
  const isPlain = (value: string): boolean => /^[^\s'\\]+$/.test(value);
  return [...settings]
    .map(([name, value]) => `${name}=${isPlain(value) ? value : `'${value.replaceAll(/[\\']/g, '\\$&')}'`}`)
    .join(' ');
}

function settingsOfUrl(url: string): ReadonlyMap<string, string> | undefined {
  const parts = urlParts(url);
  if (parts === undefined) return undefined;
  const { user = '', servers = '', path = '', query = '' } = parts;
  const [, name = '', password = ''] = /^([^:]*):?(.*)$/s.exec(user) ?? [];
  const hosts = serversIn(servers);
  if (hosts === undefined) return undefined;
  const list = (values: readonly string[]): string => (values.some((value) => value !== '') ? values.join(',') : '');
  const given: (readonly [string, string])[] = [
    ['user', name],
    ['password', password],
    ['host', list(hosts.map(({ host }) => host))],
    ['port', list(hosts.map(({ port }) => port))],
    ['dbname', path],
  ];
  const settings = new Map(given.filter(([, value]) => value !== ''));
  for (const setting of query === '' ? [] : query.split('&')) {
    const [, key = '', value] = /^([^=]*)=(.*)$/s.exec(setting) ?? [];
    if (value === undefined) return undefined;
    if (key === 'ssl' && value === 'true') settings.set('sslmode', 'require');
    else settings.set(key, value);
  }
  const read = [...settings].map(([key, value]) => [decoded(key), decoded(value)] as const);
  return read.some((pair) => pair.includes(undefined)) ? undefined : new Map(read as [string, string][]);
}

function isUrl(conninfo: string): boolean {
  return /^postgres(ql)?:\/\//.test(conninfo);
}

/** The grammar of libpq's `conninfo_parse`: spaces around `=`, quotes, and backslashes before either. */
const keyword = /\s*([A-Za-z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s'\\]|\\.)*))/gsy;

function keywordsOf(conninfo: string): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const [, key = '', quoted, plain = ''] of conninfo.matchAll(keyword)) {
    values.set(key, (quoted ?? plain).replaceAll(/\\(.)/gs, '$1'));
  }
  return values;
}
