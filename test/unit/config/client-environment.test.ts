import { expect, test } from 'vitest';
import { decodeAgentConfig, type AgentConfig } from '../../../src/config/agent.ts';
import type { Environment } from '../../../src/config/environment.ts';

function read(env: Environment, authentication: object = {}): AgentConfig {
  const file = { scope: 'a', name: 'b', consul: {}, postgresql: { data_dir: '/d', authentication } };
  const loaded = decodeAgentConfig(JSON.stringify(file), env);
  if ('problems' in loaded) throw new Error(loaded.problems.map(({ what }) => what).join('; '));
  return loaded.config;
}

test("libpq's variables fill in what a role does not set", () => {
  const env = { PGSSLMODE: 'verify-ca', PGSSLROOTCERT: '/ca', PGSSLCRL: '/crl' };
  expect(read(env, { replication: { username: 'r', sslcrl: '/own' } }).postgresql).toMatchObject({
    credentials: { ssl: { mode: 'verify-ca', rootCert: '/ca', crl: '/crl' } },
    replicationCredentials: { ssl: { mode: 'prefer', rootCert: '/ca', crl: '/own' } },
  });
  expect(read(env).postgresql.replicationCredentials).toBeNull();
});

test.each<[Environment, RegExp]>([
  [{ PGGSSENCMODE: 'require' }, /PGGSSENCMODE/],
  [{ PGREQUIREAUTH: 'md5' }, /PGREQUIREAUTH/],
  [{ PGSSLNEGOTIATION: 'direct' }, /sslmode.*sslnegotiation=direct/],
  [{ PGSSLROOTCERT: 'system', PGSSLMODE: 'require' }, /verify-full/],
])('%j is refused by name', (env, why) => {
  expect(() => read(env)).toThrow(why);
});

test.each<[Environment, object]>([
  [
    { CONSUL_HTTP_SSL: 't', CONSUL_HTTP_SSL_VERIFY: 'F' },
    { scheme: 'https', verify: false },
  ],
  [{ CONSUL_HTTP_ADDR: 'https://consul.test' }, { port: 443 }],
  [{ CONSUL_HTTP_ADDR: 'https://[::1]:8501' }, { port: 8501 }],
  [{ PATRONI_CONSUL_URL: 'https://consul.test' }, { port: 8500 }],
])('Consul with %j', (env, consul) => {
  expect(read(env).consul).toMatchObject(consul);
});
