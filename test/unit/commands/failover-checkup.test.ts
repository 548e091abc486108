import { describe, expect, test } from 'vitest';
import { loginFix, queryFindings } from '../../../src/commands/doctor/failover/logins.ts';
import type { ExaminedMember } from '../../../src/commands/doctor/failover/members.ts';
import { senderFindings, settingFindings } from '../../../src/commands/doctor/failover/settings.ts';
import { otherClientFindings, slotFindings } from '../../../src/commands/doctor/failover/slots.ts';
import { streamLoginOf } from '../../../src/commands/doctor/failover/stream-login.ts';
import { textOf, withFixAsText } from '../../../src/domain/hints/hint.ts';
import { ServerError } from '../../../src/postgres/port.ts';
import type { FailoverFacts } from '../../../src/postgres/sql/failover-facts.ts';
import { managed } from '../../support/lead.ts';
import { aConfig, statusKey } from '../../support/situations.ts';
import { aPrimaryLook, aView, someKeys } from '../../support/turns.ts';

type Settings = FailoverFacts['settings'];

const prepared: Settings = {
  data_checksums: 'off',
  full_page_writes: 'on',
  hba_file: '/etc/pg_hba.conf',
  hot_standby: 'on',
  max_connections: '100',
  max_replication_slots: '10',
  max_wal_senders: '10',
  max_wal_size: '1024',
  primary_slot_name: '',
  recovery_target_timeline: 'latest',
  restore_command: '',
  wal_keep_size: '128',
  wal_log_hints: 'on',
};

function aMember(name: string, settings: Settings = {}, over: Partial<ExaminedMember> = {}): ExaminedMember {
  const isPrimary = name === 'alpha';
  return {
    name,
    address: { host: `${name}.test`, port: 5432 },
    isPrimary,
    isCandidate: !isPrimary,
    upstream: isPrimary ? null : 'alpha',
    slot: isPrimary ? null : `slot_${name}`,
    physicalSlots: new Set(),
    facts: { settings: { ...prepared, ...settings }, clientAddress: '10.0.0.1' },
    failure: null,
    ...over,
  };
}

const view = aView('alpha');

describe('settings', () => {
  const fixes = (ofAlpha: Settings, ofBeta: Settings = {}): readonly string[] =>
    settingFindings(view, [aMember('alpha', ofAlpha), aMember('beta', ofBeta)]).map(({ fix }) => textOf(fix ?? ''));

  test.each<[Settings, Settings, string]>([
    [
      { wal_log_hints: 'off' },
      {},
      "run `ALTER SYSTEM SET wal_log_hints = 'on';` on alpha as a superuser, then restart PostgreSQL on alpha",
    ],
    [
      {},
      { full_page_writes: 'off' },
      "run `ALTER SYSTEM SET full_page_writes = 'on';` on beta as a superuser, then run `SELECT pg_reload_conf();` on beta as a superuser",
    ],
    [
      { wal_keep_size: '0', max_wal_size: '4096' },
      {},
      "run `ALTER SYSTEM SET wal_keep_size = '4096MB';` on alpha as a superuser, then run `SELECT pg_reload_conf();` on alpha as a superuser",
    ],
    [
      {},
      { recovery_target_timeline: 'current' },
      "run `ALTER SYSTEM SET recovery_target_timeline = 'latest';` on beta as a superuser",
    ],
    [{ hot_standby: 'off' }, {}, "run `ALTER SYSTEM SET hot_standby = 'on';` on alpha as a superuser"],
    [{}, { max_connections: '200' }, 'run `ALTER SYSTEM SET max_connections = 200;` on alpha as a superuser'],
    [{}, { max_replication_slots: '1' }, 'run `ALTER SYSTEM SET max_replication_slots = 2;` on beta as a superuser'],
  ])('primary %j, standby %j', (ofAlpha, ofBeta, fix) => {
    expect(fixes(ofAlpha, ofBeta)).toEqual([expect.stringContaining(fix)]);
  });

  test('max_wal_senders leaves room for a base backup in every mode', () => {
    const report = {
      sinceWallMs: 0,
      isSinceExact: true,
      clientAddress: null,
      applicationName: null,
      invalidAt: null,
      growth: 0,
    };
    const consumers = new Map([
      ['orders', { ...report, isConnected: true }],
      ['audit', { ...report, isConnected: false }],
    ]);
    const { members } = someKeys();
    const key = members.get('alpha')!;
    const alpha = { ...key, value: { ...key.value!, extras: { ...key.value!.extras!, consumers } } };
    const keys = someKeys({ members: new Map([...members, ['alpha', alpha]]) });
    const findings = (maxWalSenders: number) =>
      senderFindings(managed('alpha', { keys, look: { settings: { ...aPrimaryLook().settings, maxWalSenders } } }));
    expect(findings(4)).toEqual([]);
    expect(findings(3).map(withFixAsText)).toMatchObject([
      {
        state: 'warning',
        fix: expect.stringMatching(/senders=4`, then .* --rolling --pending`\. Risk: a restart/) as string,
      },
    ]);
  });

  test('max_wal_senders covers standbys, consumers and a base backup on every member', () => {
    const raised: unknown = expect.stringContaining('max_wal_senders = 4;');
    expect(fixes({ max_wal_senders: '2' }, { max_wal_senders: '3' })).toEqual([raised, raised]);
  });

  test.each<Settings>([
    {},
    { wal_log_hints: 'off', data_checksums: 'on' },
    { wal_keep_size: '0', restore_command: 'cp' },
  ])('%j is enough', (settings) => {
    expect(fixes(settings, settings)).toEqual([]);
  });
});

describe('physical slots', () => {
  const fixes = (...members: readonly ExaminedMember[]): unknown =>
    slotFindings(view, members).map(({ fix }) => textOf(fix));
  const declaring = (...slots: readonly string[]): unknown => [
    `\`slotkeeper edit-config ${slots.map((slot) => `--set slots.${slot}.type=physical`).join(' ')}\``,
  ];

  test('standbys keep their own names, and the primary gets its member name', () => {
    expect(fixes(aMember('alpha'), aMember('beta'), aMember('gamma'))).toEqual(
      declaring('alpha', 'slot_beta', 'slot_gamma'),
    );
  });

  test('a primary that was a standby keeps its slot', () => {
    expect(fixes(aMember('alpha', { primary_slot_name: 'earlier' }), aMember('beta'))).toEqual(declaring('earlier'));
  });

  test('a cascading standby is not repointed, and one that is never promoted needs no slots of others', () => {
    const gamma = aMember('gamma', {}, { upstream: 'beta', isCandidate: false });
    expect(fixes(aMember('alpha'), aMember('beta'), gamma)).toEqual(declaring('alpha'));
  });

  test('a declared slot is reported until it exists, without the advice to declare it', () => {
    const declared = aView('alpha', { config: aConfig({ slots: new Map([['alpha', { type: 'physical' }]]) }) });
    const on = (physicalSlots: ReadonlySet<string>): unknown =>
      slotFindings(declared, [aMember('alpha'), aMember('beta', {}, { physicalSlots })]);
    expect(on(new Set())).toMatchObject([{ state: 'warning', fix: expect.stringMatching(/^they are/) as unknown }]);
    expect(on(new Set(['alpha']))).toEqual([]);
  });
});

describe('a physical slot on the primary', () => {
  const fixesFor = (name: string, active: boolean, config = aConfig()): unknown => {
    const physical = new Map([[name, { restartLsn: 1n, xmin: null, catalogXmin: null, active }]]);
    const keys = someKeys({ status: statusKey({ physical }) });
    return otherClientFindings({ ...view, consul: { ...view.consul, keys } }, config).map(({ fix }) => textOf(fix));
  };

  test('is reported if a client without an agent uses it', () => {
    expect(fixesFor('barman', true)).toEqual([expect.stringContaining('--set slots.barman.type=physical`')]);
  });

  test("is not reported if it is unused, a member's, PostgreSQL's own, declared or ignored", () => {
    expect(fixesFor('pg_conflict_detection', true)).toEqual([]);
    expect(fixesFor('barman', false)).toEqual([]);
    expect(fixesFor('beta', true)).toEqual([]);
    expect(fixesFor('barman', true, aConfig({ slots: new Map([['barman', { type: 'physical' }]]) }))).toEqual([]);
    expect(fixesFor('barman', true, aConfig({ ignoreSlots: [{ name: 'barman' }] }))).toEqual([]);
  });
});

describe('logins', () => {
  const [from, to] = [aMember('alpha'), aMember('beta')];
  const login = { user: 'repl', database: 'replication' };

  test.each([
    [
      'refused',
      '28000',
      /^run `printf '\\n%s\\n' 'host replication repl 10.0.0.1\/32 scram-sha-256' >> \/etc\/pg_hba.conf` on beta as the server's user/,
    ],
    ['refused', '28P01', /^the password$/],
    ['timeout', null, /^(?!.*pg_hba).*listen_addresses/],
    ['not_running', null, /^(?!.*pg_hba).*listen_addresses/],
    ['refused', '53300', /^fix that error/],
  ] as const)('%s, SQLSTATE %s', (trouble, sqlstate, fix) => {
    const attempt = { ...login, from, to, passwordFix: 'the password' };
    expect(textOf(loginFix(attempt, new ServerError('failed', trouble, sqlstate)))).toMatch(fix);
  });

  test('a member that cannot be queried, or that has the address of this one, is reported', () => {
    const unreachable = aMember('beta', {}, { facts: null, failure: new ServerError('no answer', 'timeout', null) });
    const twin = aMember('gamma', {}, { address: from.address });
    expect(queryFindings(from, [from, unreachable, twin], login).map(({ found }) => found)).toEqual([
      expect.stringMatching(/cannot query beta.*not checked: no answer/),
      expect.stringMatching(/gamma has the same address as alpha/),
    ]);
  });

  test("defaults come from the server's account", () => {
    const account = { uid: 1, gid: 1, name: 'pg', home: '/nonexistent' };
    expect(streamLoginOf('host=a', account, '/data')).toMatchObject({ user: 'pg', passfile: '/nonexistent/.pgpass' });
    expect(streamLoginOf('postgres://r:p@a?sslmode=require&sslcert=c.crt', account, '/data')).toMatchObject({
      user: 'r',
      password: 'p',
      ssl: { mode: 'require', cert: '/data/c.crt' },
    });
    expect(() => streamLoginOf('service=main', account, '/data')).toThrow('service file');
  });
});
