import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import process from 'node:process';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { patchConfigDocument, type ConfigDocument } from '../../src/domain/config-document.ts';
import { slotkeeperScript } from '../sandbox/cluster.ts';
import { timeoutMs } from '../support/cluster-state.ts';
import { useCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { completePostgres } from '../support/majors.ts';
import { untilWhole } from '../support/managed-cluster.ts';

// Debian's build, because conda-forge's have no LDAP.
const [postgres] = await completePostgres([15]);

/** A section `postgresql` with a marked secret wherever one can be. The commands fail, so that they are reported. */
const planted = (mark: string) => ({
  parameters: {
    archive_mode: 'on',
    archive_command: `false HUSH_${mark}_archive`,
    archive_cleanup_command: `true HUSH_${mark}_cleanup`,
    ssl_passphrase_command: `echo HUSH_${mark}_passphrase`,
    'app.signing': `HUSH_${mark}_extension`,
  },
  parameters_primary: { 'app.other': `HUSH_${mark}_role` },
  recovery_conf: { restore_command: `false HUSH_${mark}_restore` },
  pg_hba: [
    'local all all trust',
    ...['all', 'replication'].map((database) => `host ${database} all 127.0.0.1/32 trust`),
    `host a a 192.0.2.1/32 ldap ldapserver=127.0.0.1 ldapbasedn="dc=a" ldapbinddn="cn=a" ldapbindpasswd="x HUSH_${mark}_ldap"`,
    `# radiussecrets=a,HUSH_${mark}_radius`,
  ],
  callbacks: { on_start: `false HUSH_${mark}_callback`, on_reload: `/nonexistent HUSH_${mark}_missing` },
  pre_promote: `true HUSH_${mark}_promote`,
  before_stop: `false HUSH_${mark}_stop`,
  create_replica_methods: ['backup'],
  backup: { command: `false HUSH_${mark}_method`, 'repo1-s3-key': `HUSH_${mark}_option` },
});

const account = (name: string) => ({ username: name, password: `HUSH_${name}` });
const inFile = {
  consul: { token: 'HUSH_token', http_auth: 'proxy:HUSH_proxy' },
  restapi: { authentication: account('rest'), keyfile_password: 'HUSH_key' },
  ctl: { authentication: account('rest'), keyfile_password: 'HUSH_ctl_key' },
  bootstrap: { users: { app: { password: 'HUSH_user' } }, post_bootstrap: 'true HUSH_bootstrap' },
  postgresql: {
    ...planted('file'),
    authentication: {
      superuser: { ...account('postgres'), sslpassword: 'HUSH_ssl' },
      replication: account('replicator'),
      rewind: account('rewinder'),
    },
  },
};

const commands = [
  ...['plan', 'doctor', 'status', 'list', 'slots'].flatMap((name) => [[name], [name, '--json']]),
  ...[['list', '--extended'], ['history'], ['topology'], ['dsn'], ['policy', 'agent'], ['backup-info']],
  ...[
    ['reload', '--force'],
    ['switchover', '--force'],
    ['status', '--debug', '--consul', 'me:HUSH_flag@127.0.0.1:1'],
  ],
];
const routes = ['', 'patroni', 'primary', 'cluster', 'history', 'slots', 'failover-outlook', 'failsafe', 'metrics'];

describe('secrets in the settings', { timeout: 4 * timeoutMs }, () => {
  const cluster = useCluster({
    members: [{ name: 'alpha', upstream: null }],
    ha: 'manage',
    major: postgres!.major,
    dynamicConfig: { postgresql: planted('cluster') },
  });

  test('appear in no output except the cluster configuration itself', async () => {
    const { agent } = cluster().member('alpha');
    const given = parse(await readFile(agent.configFile, 'utf8')) as ConfigDocument;
    await writeFile(agent.configFile, JSON.stringify(patchConfigDocument(given, inFile)));
    const outputOf = (args: readonly string[]): string => {
      const line = [slotkeeperScript(), ...args, '--config', agent.configFile];
      const { stdout, stderr } = spawnSync(process.execPath, line, { encoding: 'utf8', timeout: timeoutMs });
      return stdout + stderr;
    };
    const answerOf = async (route: string): Promise<string> => {
      const headers = { accept: route === '' ? 'text/html' : '*/*' };
      return (await fetch(`${agent.restUrl}/${route}`, { headers })).text();
    };
    const outputs = new Map([['plan before the bootstrap', outputOf(['plan', '--json'])]]);
    await cluster().startAgents();
    await untilWhole(cluster());
    await cluster().configure({ postgresql: planted('changed') });
    await eventually(async () => (await agent.log()).includes('parameters.archive_command'), {
      what: 'the change in the log',
      timeoutMs,
    });

    for (const args of commands) outputs.set(args.join(' '), outputOf(args));
    for (const route of routes) outputs.set(`/${route}`, await answerOf(route));
    outputs.set('services', JSON.stringify(await cluster().client.localServices(AbortSignal.timeout(timeoutMs))));
    expect(outputOf(['show-config'])).toContain('ldapbindpasswd="x HUSH_changed_ldap"');
    expect(await answerOf('config')).toContain('radiussecrets=a,HUSH_changed_radius');
    await agent.stop();
    outputs.set('log', await agent.log());

    expect(outputs.get('plan --json')).toContain('"archive_command": "***"');
    expect(outputs.get('/')).toContain('archive_command');
    expect([...outputs.values()].filter((text) => text.includes('Unknown argument'))).toEqual([]);
    const leaks = [...outputs].flatMap(
      ([name, text]) => text.match(/.{0,80}HUSH\w*/g)?.map((it) => `${name}: ${it}`) ?? [],
    );
    expect(leaks).toEqual([]);
  });
});
