import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { decodeAgentConfig, type AgentConfig, type LoadedConfig } from '../../../src/config/agent.ts';
import { errorsOfChange } from '../../../src/config/change-errors.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import type { Environment } from '../../../src/config/environment.ts';
import { withMisplacedValues } from '../../../src/config/misplaced-keys.ts';
import { patchConfigDocument, type ConfigDocument } from '../../../src/domain/config-document.ts';

const base = { scope: 'shop', name: 'n1', ha: 'manage', consul: { port: 8501 }, postgresql: { data_dir: '/data' } };

function load(patch: ConfigDocument, env: Environment = {}): LoadedConfig {
  return decodeAgentConfig(JSON.stringify(patchConfigDocument(base, patch)), env);
}

function configOf(patch: ConfigDocument, env: Environment = {}): AgentConfig {
  const loaded = load(patch, env);
  if ('problems' in loaded) throw new Error(loaded.problems.map(({ what }) => what).join('\n'));
  return loaded.config;
}

function errorsOf(patch: ConfigDocument, env: Environment = {}): string {
  const loaded = load(patch, env);
  return 'problems' in loaded ? loaded.problems.map(({ what }) => what).join('\n') : 'accepted';
}

describe('a file that Patroni runs with', () => {
  it.each<[ConfigDocument, object]>([
    [{ postgresql: { bin_dir: 'pg/bin' } }, { postgresql: { binDir: resolve('pg/bin') } }],
    [{ consul: { url: 'HTTPS://c:1/v1/' } }, { consul: { scheme: 'https', host: 'c', port: 1 } }],
    [{ consul: { scheme: 'HTTPS' } }, { consul: { scheme: 'https' } }],
    [{ consul: { checks: {} } }, { consul: { checks: [] } }],
    [{ consul: { service_check_interval: '1m30s' } }, { consul: { serviceCheckIntervalSeconds: 90 } }],
    [{ restapi: { certfile: 'c', verify_client: 'Required' } }, { restapi: { tls: { verifyClient: 'required' } } }],
    [{ restapi: { http_extra_headers: { X_Site: 'a' } } }, { restapi: { extraHeaders: { X_Site: 'a' } } }],
    [{ postgresql: { pg_hba: [null, 'a\nb\n'] } }, { managed: { postgresql: { hba: ['a', 'b'] } } }],
    [{ postgresql: { pg_hba: {}, parameters: false } }, { managed: { postgresql: { hba: null, parameters: {} } } }],
    [{ bootstrap: { dcs: [], users: [] } }, { managed: { bootstrap: { dcs: null } } }],
  ])('is read without a warning: %j', (patch, meaning) => {
    expect(configOf(patch)).toMatchObject({ ...meaning, notes: [], unused: [] });
  });

  it.each<[ConfigDocument, object, string]>([
    [{ consul: { schema: 'https' } }, { consul: { scheme: 'http' } }, 'did you mean scheme?'],
    [{ consul: { verify: '/ca.pem' } }, { consul: { verify: true } }, 'used instead: true'],
    [{ consul: { verify: false, cacert: 'ca.pem' } }, { consul: { verify: false } }, 'Patroni would verify'],
    [{ consul: { key: 'a.pem' } }, { consul: { cert: null, key: null } }, 'used instead: no certificate'],
    [{ consul: { service_check_interval: 'often' } }, { consul: { serviceCheckIntervalSeconds: 5 } }, 'instead: 5'],
    [{ restapi: { cafile: 'ca.pem' } }, { restapi: { tls: null } }, 'used instead: plain HTTP'],
    [{ restapi: { certfile: 'a', certfiles: 'b' } }, { restapi: { tls: { certFile: 'a' } } }, 'did you mean certfile?'],
    [{ postgresql: { use_pg_rewnd: false } }, { managed: { postgresql: { usePgRewind: null } } }, 'use_pg_rewind?'],
    [{ postgresql: { pg_ctl_timeout: 0 } }, { postgresql: { pgCtlTimeoutSeconds: 60 } }, 'used instead: 60'],
    [{ tags: { clonefrom: 'n2' } }, { tags: { clonefrom: true } }, 'used instead: true'],
    [{ tags: { nostream: 'perhaps' } }, { tags: { nostream: false } }, 'used instead: false'],
    [{ tags: { failover_priority: 'high' } }, { tags: { failoverPriority: 1 } }, 'used instead: 1'],
    [{ watchdog: { mode: true } }, { managed: { watchdog: { mode: 'off' } } }, 'used instead: off'],
    [{ watchdog: false }, { managed: { watchdog: { mode: 'automatic' } } }, 'not a switch'],
  ])('is read with a warning: %j', (patch, meaning, warning) => {
    expect(configOf(patch)).toMatchObject({ ...meaning, notes: [expect.stringContaining(warning)] });
  });

  it('may have any value for consul.monitoring_check, which earlier releases ignore', () => {
    const { consul, notes } = configOf({ consul: { monitoring_check: true } });
    expect(consul).toEqual(configOf({}).consul);
    expect(notes).toEqual([expect.stringContaining('used instead: the default')]);
  });

  it('may pass options to pg_basebackup that the agent sets itself', () => {
    const { managed, unused } = configOf({
      postgresql: { basebackup: { 'wal-method': 'stream', checkpoint: 'fast' } },
    });
    expect(managed?.postgresql.replicaMethods).toMatchObject([{ options: [{ name: 'checkpoint', value: 'fast' }] }]);
    expect(unused).toEqual(['postgresql.basebackup.wal-method']);
  });

  it('may name other stores beside Consul', () => {
    const { unused } = configOf({ etcd3: { host: 'a' } }, { PATRONI_KUBERNETES_NAMESPACE: 'b' });
    expect(unused).toEqual(['etcd3', 'PATRONI_KUBERNETES_NAMESPACE']);
  });

  it("is refused if Patroni uses another store, whatever Consul's own variables say", () => {
    const env = { CONSUL_HTTP_ADDR: '127.0.0.1:8501' };
    expect(errorsOf({ consul: null, etcd3: { host: 'a' } }, env)).toContain('supports only Consul');
    expect(errorsOf({ consul: null }, { ...env, PATRONI_ETCD_HOST: 'a' })).toContain('supports only Consul');
  });

  it.each<[ConfigDocument, string]>([
    [{ restapi: { authentification: { username: 'a', password: 'b' } } }, 'did you mean authentication?'],
    [{ restapi: { cert_file: 'a' } }, 'did you mean certfile?'],
    [{ restapi: { allow_list: ['a'] } }, 'did you mean allowlist?'],
    [{ restapi: { allowlist: '10.0.0.1' } }, 'restapi.allowlist'],
    [{ restapi: { verify_client: 'required' } }, 'HTTPS requires a certificate'],
    [{ restapi: { authentication: [] } }, 'restapi.authentication.password'],
    [{ postgresql: { authentication: { superuser: { ssl_mode: 'verify-full' } } } }, 'did you mean sslmode?'],
    [{ postgresql: { prepromote: 'fence' } }, 'did you mean pre_promote?'],
    [{ namespaces: 'other' }, 'did you mean namespace?'],
    [{ watchdog: { mode: 'requierd' } }, 'watchdog.mode'],
  ])('is refused if it would silently lose a safeguard: %j', (patch, error) => {
    expect(errorsOf(patch)).toContain(error);
  });
});

describe('a cluster configuration that Patroni runs with', () => {
  const decode = (document: ConfigDocument) => decodeDynamicConfig(JSON.stringify(document), 'manage');

  it.each<ConfigDocument>([
    { ignore_slots: {} },
    { slots: '' },
    { standby_cluster: [] },
    { postgresql: [] },
    { postgresql: { parameters: [], pg_hba: {} } },
  ])('may have an empty value of the wrong type: %j', (document) => {
    expect(decode(document)).toEqual(decode({}));
  });

  it('has one synchronous standby with synchronous_node_count: 0', () => {
    const decoded = decode({ synchronous_node_count: 0 });
    expect(decoded).toMatchObject({
      config: { lead: { synchronousNodeCount: 1 } },
      problems: [{ severity: 'warning' }],
    });
    expect(errorsOfChange('{}', decoded, 'manage')).toEqual([]);
  });

  it.each<[ConfigDocument, object]>([
    [{ maximum_lag_on_failover: '10MB' }, { maximumLagOnFailoverBytes: 1_048_576 }],
    [{ maximum_lag_on_failover: -1 }, { maximumLagOnFailoverBytes: 0 }],
    [{ maximum_lag_on_syncnode: -2 }, { maximumLagOnSyncnodeBytes: -1 }],
    [{ primary_start_timeout: '30s', master_start_timeout: 5 }, { primaryStartTimeout: 300 }],
    [{ primary_stop_timeout: '30.2' }, { primaryStopTimeout: 30 }],
    [{ member_slots_ttl: '3 weeks' }, { memberSlotsTtl: 1_800 }],
    [
      { postgresql: { parameters: { wal_level: 'minimal' } } },
      { postgresql: { parameters: { wal_level: 'logical' } } },
    ],
    [
      { postgresql: { parameters: { max_connections: 'many' } } },
      { postgresql: { parameters: { max_connections: '100' } } },
    ],
  ])('keeps an invalid value with a warning, but no change may add it: %j', (document, lead) => {
    const decoded = decode(document);
    expect(decoded).toMatchObject({ config: { lead }, problems: [{ severity: 'warning' }] });
    expect(decoded.problems[0]?.what).toContain('used instead');
    expect(errorsOfChange('{}', decoded, 'manage')).toMatchObject([{ severity: 'error' }]);
    expect(errorsOfChange(JSON.stringify(document), decode({ ...document, ttl: 40 }), 'manage')).toEqual([]);
  });

  it('keeps the last valid value of a number with a typo, also through a further change', () => {
    const text = (slots: unknown, timeout: unknown, ttl = 30): string =>
      JSON.stringify({
        ttl,
        primary_start_timeout: timeout,
        postgresql: { parameters: { max_replication_slots: slots } },
      });
    const lead = { primaryStartTimeout: 20, postgresql: { parameters: { max_replication_slots: '50' } } };
    const first = decodeDynamicConfig(text('6O', '2O'), 'manage', text(50, 20));
    expect(first).toMatchObject({ config: { lead }, problems: [{ severity: 'warning' }, { severity: 'warning' }] });
    expect(decodeDynamicConfig(text('6O', '2O', 40), 'manage', first.text).config).toMatchObject({ ttl: 40, lead });
  });

  it.each(['synchronous_mode', 'synchronous_mode_strict', 'synchronous_node_count', 'pause', 'check_timeline'])(
    'is refused with an invalid %s, whose default promises less',
    (name) => {
      expect(decode({ [name]: 'enabled' }).config).toBeNull();
    },
  );
});

it('restores a setting once, however many misplaced keys have its name', () => {
  let reads = 0;
  const lastGood = {
    get ttl() {
      reads += 1;
      return 40;
    },
  };
  const keys = Array.from({ length: 100 }, (_, index) => ({ found: [`app${index}`, 'ttl'], meant: ['ttl'] }));
  expect(withMisplacedValues({}, lastGood, keys)).toEqual({ ttl: 40 });
  expect(reads).toBe(1);
});
