import { X509Certificate } from 'node:crypto';
import { readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { describe, expect, test } from 'vitest';
import { askMember, type MemberReply } from '../../src/peer/member-rest.ts';
import { writeOwned } from '../sandbox/base-backup.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { startConsul, type ConsulAgent } from '../sandbox/consul-server.ts';
import { findConsul } from '../sandbox/locate.ts';
import { freePort } from '../sandbox/ports.ts';
import type { SandboxProcess } from '../sandbox/processes.ts';
import { daySeconds, makeAuthority, type Authority, type KeyPair } from '../support/certificates.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { oneStandby, slotkeeper, useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { editFile, type MemberFile } from '../support/member-file.ts';

interface Token {
  readonly AccessorID: string;
  readonly SecretID: string;
}

const names = ['alpha', 'beta'];
const until = <T>(what: string, ask: () => Promise<T>) => eventually(ask, { what, timeoutMs, intervalMs: 200 });

describe.each((await completePostgres()).slice(0, 1))(
  'rotation with TLS and ACLs, PostgreSQL $version',
  { timeout: 3 * timeoutMs },
  ({ major }) => {
    // The long ttl shows that a quick failover is the lifeline's work, not the end of the session.
    const cluster = useCluster({ members: oneStandby, ha: 'manage', major, dynamicConfig: { ttl: 600 } });
    const agents = new Map<string, SandboxProcess>();
    let folder: string;
    let consul: ConsulAgent;
    let authority: Authority;
    let token: Token;
    let startedAt: unknown;

    const at = (name: string): string => join(folder, name);
    async function put(name: string, text: string): Promise<void> {
      await writeOwned(at(`${name}.new`), text);
      await rename(at(`${name}.new`), at(name));
    }
    async function putPair(name: string, { cert, key }: KeyPair): Promise<void> {
      await put(`${name}.pem`, cert);
      await put(`${name}.key`, key);
    }
    async function newToken(policies = [{ Name: 'agent' }]): Promise<Token> {
      return JSON.parse(await consul.request('PUT', '/v1/acl/token', JSON.stringify({ Policies: policies }))) as Token;
    }
    /** Over the Unix socket, which needs no credentials. */
    async function sql(name: string, text: string): Promise<readonly unknown[]> {
      const client = new pg.Client({ host: folder, port: cluster().member(name).server.port, user: 'postgres' });
      await client.connect();
      return (await client.query(text).finally(() => void client.end())).rows as unknown[];
    }
    function get(name: string, path: string): Promise<MemberReply> {
      const access = {
        credentials: null,
        insecure: false,
        caFile: at('ca.pem'),
        certFile: null,
        keyFile: null,
        keyPassword: null,
      };
      const url = cluster().member(name).agent.restUrl.replace('http:', 'https:');
      return askMember(access, url, { method: 'GET', path, timeoutMs: 5_000 }, new AbortController().signal);
    }
    const reports = async (text: string): Promise<boolean> => (await get('alpha', '/patroni')).text.includes(text);
    const untilReported = (text: string) => until(`the report "${text}"`, () => reports(text));
    const untilResolved = () => until('usable credentials', async () => !(await reports('credential_unusable')));
    const untilStreaming = () =>
      until(
        'beta to stream',
        async () => (await sql('alpha', `select from pg_stat_replication where state = 'streaming'`)).length === 1,
      );
    async function untilInUse(settings: readonly string[], cert: string): Promise<void> {
      const expiry = Date.parse(new X509Certificate(cert).validTo) / 1_000;
      for (const name of names)
        await until(`${name} to use the new ${settings.join(', ')}`, async () => {
          const { text } = await get(name, '/metrics');
          return settings.every((setting) => text.includes(`${setting}"} ${expiry}`));
        });
    }
    async function reloadWith(edit: (file: MemberFile & { consul?: object }) => void): Promise<void> {
      for (const name of names) {
        await editFile(cluster().member(name), edit);
        agents.get(name)?.signal('SIGHUP');
      }
    }
    function setPassword({ postgresql: { authentication } }: MemberFile, password: string): void {
      const ssl = { sslmode: 'verify-ca', sslrootcert: at('ca.pem'), sslcert: at('own.pem'), sslkey: at('own.key') };
      authentication['superuser'] = { username: 'postgres', password, ...ssl };
      authentication['replication'] = { username: 'replicator', password, ...ssl };
    }
    /** Ends the connections of `type` on alpha, and waits for a new one. */
    async function untilReconnected(type: string): Promise<void> {
      const theirs = `from pg_stat_activity where backend_type = '${type}' and client_addr is not null`;
      const [{ now }] = (await sql('alpha', `select now()::text, count(pg_terminate_backend(pid)) ${theirs}`)) as [
        { now: string },
      ];
      await until(
        `a new ${type}`,
        async () => (await sql('alpha', `select ${theirs} and backend_start > '${now}' and query <> ''`)).length > 0,
      );
    }
    const passing = async (tag: string): Promise<boolean> =>
      (await consul.request('GET', `/v1/health/service/test?passing&tag=${tag}`)).includes('"Service"');
    async function start(name: string): Promise<void> {
      const { configFile } = cluster().member(name).agent;
      const home = join(configFile, '..');
      const args = [slotkeeperScript(), 'agent', configFile];
      const spec = {
        name: `agent-${name}`,
        command: process.execPath,
        args,
        logFile: join(home, 'agent.log'),
        env: { TMPDIR: home },
      };
      agents.set(name, await cluster().sandbox.spawn(spec));
    }

    test('a cluster forms with client certificates, passwords and a token', async () => {
      const { sandbox } = cluster();
      folder = await sandbox.makeFolder('pki', 'server');
      authority = makeAuthority(folder, 'first');
      await put('ca.pem', authority.cert);
      await putPair('consul', authority.issue('consul'));
      await putPair('own', authority.issue('own', { from: -80 * daySeconds, to: daySeconds }));
      const https = await freePort();
      const tls = {
        ca_file: at('ca.pem'),
        cert_file: at('consul.pem'),
        key_file: at('consul.key'),
        verify_incoming_https: true,
      };
      consul = await startConsul(sandbox, {
        consul: await findConsul(),
        name: 'secure',
        acl: true,
        config: { ports: { https }, ...tls },
      });
      const rules = (await readFile(new URL('../../consul/policy.hcl', import.meta.url), 'utf8')).replaceAll(
        'demo',
        'test',
      );
      await consul.request('PUT', '/v1/acl/policy', JSON.stringify({ Name: 'agent', Rules: rules }));
      token = await newToken();
      await put('token', token.SecretID);
      await reloadWith((file) => {
        const [cacert, cert, key] = ['ca.pem', 'own.pem', 'own.key'].map(at);
        file.consul = {
          url: `https://127.0.0.1:${https}`,
          cacert,
          cert,
          key,
          token_file: at('token'),
          service_check_interval: '1s',
        };
        Object.assign(file.restapi, { cafile: cacert, certfile: cert, keyfile: key });
        setPassword(file, 'spring');
        const ssl = { ssl: 'on', ssl_ca_file: cacert, ssl_cert_file: cert, ssl_key_file: key };
        Object.assign(file.postgresql['parameters'] as object, { ...ssl, unix_socket_directories: folder });
        const lines = ['all', 'replication'].map(
          (database) => `hostssl ${database} all 127.0.0.1/32 md5 clientcert=verify-ca`,
        );
        file.postgresql['pg_hba'] = ['local all all trust', ...lines];
      });
      await start('alpha');
      await until('alpha to lead', () => passing('primary'));
      await start('beta');
      await until('beta to be a replica', () => passing('replica'));
      await untilStreaming();
      startedAt = await sql('alpha', 'select pg_postmaster_start_time()');
      expect(await reports('credential_unusable')).toBe(false);
    });

    test('a certificate near its end is a warning in the log, status and doctor', async () => {
      const alpha = cluster().member('alpha');
      const warning = 'the certificate from consul.cert';
      await until('the log line', async () => (await alpha.agent.log()).includes(warning));
      expect(await slotkeeper(alpha, 'status', '--json')).toContain(warning);
      expect(await slotkeeper(alpha, 'doctor')).toContain(`warning certificate_expiring: ${warning}`);
    });

    test('the CA and every certificate are replaced in place, without a reload', async () => {
      const next = makeAuthority(folder, 'second');
      const own = next.issue('own');
      await put('ca.pem', authority.cert + next.cert);
      await putPair('own', own);
      // Consul does not trust the new CA before its restart.
      await untilReported('cannot connect to Consul with the new');
      await put('ca.pem', next.cert);
      await putPair('consul', next.issue('consul'));
      await consul.restart({ keepData: true });
      authority = next;
      await untilInUse(
        ['consul.cert', 'restapi.certfile', 'ctl.certfile', 'superuser.sslcert', 'ssl_cert_file'],
        own.cert,
      );
      await untilReconnected('client backend');
      await untilReconnected('walsender');
      await untilResolved();
      expect(await reports('certificate_expiring')).toBe(false);
    });

    test('a token that Consul refuses is reported, and the previous one stays in use', async () => {
      await put('token', (await newToken([])).SecretID);
      await untilReported('Consul does not allow the new token');
      await put('token', '');
      await untilReported('the file is empty');
      expect((await get('alpha', '/primary')).status).toBe(200);
    });

    test('the catalog follows the health checks after the token that registered them is revoked', async () => {
      await until('both services to pass', async () => (await passing('primary')) && passing('replica'));
      const old = token;
      token = await newToken();
      await put('token', token.SecretID);
      await consul.request('DELETE', `/v1/acl/token/${old.AccessorID}`);
      let isAlwaysPassing = true;
      await until('the new token', async () => {
        isAlwaysPassing &&= await passing('primary');
        return !(await reports('credential_unusable'));
      });
      expect(isAlwaysPassing).toBe(true);
      await reloadWith((file) => Object.assign(file, { tags: { noloadbalance: true } }));
      await until('the replica check to fail', async () => !(await passing('replica')));
    });

    test("passwords change in the agents' files before they change in the database", async () => {
      await reloadWith((file) => setPassword(file, 'autumn'));
      await untilReported('credentials of the role postgres do not work');
      await untilReconnected('client backend');
      await sql('alpha', `alter role postgres password 'autumn'; alter role replicator password 'autumn'`);
      await untilReconnected('walsender');
      await untilResolved();
      expect(await sql('alpha', 'select pg_postmaster_start_time()')).toEqual(startedAt);
    });

    test('new paths and a new token reach the lifeline by a reload, and it needs no file', async () => {
      const moved = authority.issue('moved', { to: 200 * daySeconds });
      await putPair('moved', moved);
      const { SecretID } = await newToken();
      await reloadWith((file) => {
        file.consul = {
          ...file.consul,
          cert: at('moved.pem'),
          key: at('moved.key'),
          token_file: null,
          token: SecretID,
        };
      });
      await untilInUse(['consul.cert'], moved.cert);
      await consul.request('DELETE', `/v1/acl/token/${token.AccessorID}`);
      await rm(at('moved.key'));
      await untilReported('consul.key cannot be read');
      await untilStreaming();
      process.kill(agents.get('alpha')!.pid, 'SIGKILL');
      await cluster().member('alpha').server.kill();
      await until('beta to lead', async () => (await get('beta', '/primary')).status === 200);
      const log = await cluster().member('alpha').agent.log();
      for (const secret of [SecretID, token.SecretID, 'spring', 'autumn', 'PRIVATE KEY'])
        expect(log).not.toContain(secret);
    });
  },
);
