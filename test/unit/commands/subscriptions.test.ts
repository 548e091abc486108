import { describe, expect, it } from 'vitest';
import { redirection, type SubscriptionThere, withSettings } from '../../../src/commands/clients/subscriber.ts';
import {
  memberServers,
  readsFrom,
  routeOf,
  subscriptionLines,
  subscriptionRow,
} from '../../../src/commands/clients/subscription-routes.ts';
import { settingsOf } from '../../../src/postgres/connection/conninfo.ts';
import { key, member, plain, keys as some } from './some-cluster.ts';

const place = (name: string, host: string, more = {}) =>
  [
    name,
    key(member({ ...some.members.get(name)?.value, connUrl: `postgres://${host}:5432/postgres`, ...more }), {
      session: name,
    }),
  ] as const;
const keys = { ...some, members: new Map([place('pg1', 'db1'), place('pg2', 'db2')]) };
const isSame = (a: object, b: object): boolean => 'host' in a && 'host' in b && a.host === b.host;
const settings = (conninfo: string) => settingsOf(conninfo) ?? new Map<string, string>();

function there(conninfo: string, slot: string | null = 'orders'): SubscriptionThere {
  return {
    address: { host: 'dwh', port: 5432, database: 'reports' },
    credentials: {
      ...{ user: 'postgres', password: null, passfile: null },
      ssl: { mode: 'prefer', rootCert: null, cert: null, key: null },
    },
    subscription: { name: 'orders', enabled: true, slot, conninfo, server: null, receiver: 7 },
    connection: settings(conninfo),
  };
}

describe('where a subscription leads', () => {
  it.each([
    ['host=db1,db2 target_session_attrs=read-write', 'primary', 'the primary'],
    ['host=primary.main.service.consul', 'primary', "the primary, by Consul's DNS"],
    ['host=db1', 'primary_now', 'pg1'],
    ['host=db2', 'elsewhere', 'pg2'],
    ['host=db2,db1', 'elsewhere', 'pg2 or pg1'],
    ['host=db1 target_session_attrs=read-write', 'primary_now', 'the primary, if that is pg1'],
    ['host=db2 target_session_attrs=primary', 'elsewhere', 'the primary, if that is pg2'],
    ['host=proxy port=6432', 'unknown', 'proxy:6432, not a member'],
    ['host=primary.other.service.consul', 'unknown', 'primary.other.service.consul:5432, not a member'],
  ])('%s: %s', (conninfo, goal, words) => {
    expect(routeOf(settings(conninfo), memberServers(keys), 'main', isSame)).toEqual({ goal, words });
  });

  it('a member that is never promoted need not be in the list', () => {
    const tags = { ...member({}).tags, nofailover: true };
    const members = memberServers({ ...keys, members: new Map([...keys.members, place('pg2', 'db2', { tags })]) });
    expect(routeOf(settings('host=db1 target_session_attrs=read-write'), members, 'main', isSame).goal).toBe('primary');
  });

  it('behind a proxy, only one with a slot of this cluster is shown', () => {
    const unknown = { goal: 'unknown', words: '' } as const;
    expect(readsFrom(keys, there('host=proxy dbname=shop'), unknown)).toBe(true);
    expect(readsFrom(keys, there('host=proxy dbname=another'), unknown)).toBe(false);
    expect(readsFrom(keys, there('host=proxy dbname=shop', 'strange'), unknown)).toBe(false);
  });

  it('is shown with the slot’s state on the standbys, and never with a password', () => {
    const one = there('host=db1 user=repl password=secret');
    const row = subscriptionRow(keys, one, { goal: 'primary_now', words: 'pg1' });
    expect(row).toMatchObject({ ready: false, reason: 'pg2: waits for a restart', receives: true });
    const lines = subscriptionLines([row], plain);
    expect(lines.join('\n')).toContain('| dwh:5432   | reports  | orders       | pg1, until a failover | orders |');
    expect(JSON.stringify([row, lines])).not.toContain('secret');
  });
});

describe('a redirected connection', () => {
  it('keeps everything but the servers, in its place', () => {
    const before =
      "user=repl hostaddr=10.0.0.9 host=db9 password='it''s' port=5433 sslmode=verify-full options='-c a=b'";
    const wanted = redirection([
      { host: 'db1', port: 5432 },
      { host: 'db2', port: 5432 },
    ]);
    expect(withSettings(settings(before.replace("''", "\\'")), wanted)).toBe(
      "user=repl host=db1,db2 password='it\\'s' port=5432 sslmode=verify-full options='-c a=b' target_session_attrs=read-write",
    );
  });

  it('has a port for each server where they differ', () => {
    const servers = [
      { host: 'db1', port: 5432 },
      { host: 'db2', port: 5433 },
    ];
    expect(redirection(servers)).toMatchObject({ host: 'db1,db2', port: '5432,5433' });
  });
});
