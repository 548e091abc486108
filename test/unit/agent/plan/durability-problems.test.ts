import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { streamFindings } from '../../../../src/commands/doctor/takeover/streams.ts';
import type { ServerSettings } from '../../../../src/domain/server.ts';
import { readSsl } from '../../../../src/postgres/connection/ssl-options.ts';
import type { View } from '../../../../src/turn/view.ts';
import { leadConfig, managed, managedKeys, membersKey, withLead } from '../../../support/lead.ts';
import { after, later, withLook, withSettings } from '../../../support/situations.ts';
import { aKey, aPrimaryLook, aStandbyLook, nowMs } from '../../../support/turns.ts';

const codesOf = (view: View): readonly string[] => plan(view).problems.map(({ code }) => code);
const synchronous = leadConfig({ synchronousMode: true });
const withManaged = (settings: Partial<ServerSettings>, config = synchronous): View =>
  managed('alpha', { config, look: { settings: { ...aPrimaryLook().settings, ...settings } } });

describe('settings with which acknowledged commits may be lost are problems, whoever made them', () => {
  test.each<[string, Partial<ServerSettings>]>([
    ['fsync', { fsync: false }],
    ['full_page_writes', { fullPageWrites: false }],
  ])('%s, unless the configuration itself says so, or something else manages the server', (code, settings) => {
    const view = withManaged(settings);
    expect(codesOf(view)).toContain(code);
    expect(codesOf(withManaged({}))).not.toContain(code);
    const own = { ...view.self.managed!, parameters: { [code]: 'off' } };
    expect(codesOf({ ...view, self: { ...view.self, managed: own } })).not.toContain(code);
    expect(codesOf(withSettings('alpha', settings))).not.toContain(code);
  });

  test.each([
    ['on', false],
    ['remote_apply', false],
    ['remote_write', true],
    ['local', true],
    ['off', true],
    // The agent's own role has another one than the server.
    [null, false],
  ])('synchronous_commit = %s in synchronous mode: %s', (synchronousCommit, isProblem) => {
    expect(codesOf(withManaged({ synchronousCommit })).includes('synchronous_commit')).toBe(isProblem);
    expect(codesOf(withManaged({ synchronousCommit }, leadConfig({})))).not.toContain('synchronous_commit');
    const config = { ...synchronous, patroni: { dropsCopies: false, copies: [] } };
    const beside = withSettings('alpha', { synchronousCommit }, { config });
    expect(codesOf(beside).includes('synchronous_commit')).toBe(isProblem);
  });

  test('synchronous mode without a synchronous standby, once there has been time for one', () => {
    const alone = (agoMs: number, standbys: readonly string[] = [], member = 'beta'): View => {
      const keys = managedKeys({ sync: aKey({ leader: 'alpha', standbys }), members: membersKey('alpha', member) });
      return managed('alpha', {
        config: synchronous,
        keys,
        lead: { configured: { atMs: nowMs - agoMs, isSeen: true } },
      });
    };
    expect(codesOf(alone(10_000))).toContain('no_synchronous_standby');
    expect(codesOf(alone(9_000))).not.toContain('no_synchronous_standby');
    expect(codesOf(alone(10_000, ['beta']))).not.toContain('no_synchronous_standby');
    // PostgreSQL knows it by another name.
    const named = plan(alone(10_000, [], 'größe')).problems.find(({ code }) => code === 'no_synchronous_standby');
    expect(named?.fix).toMatch(/cannot wait for größe/);
  });

  test('a server that pg_rewind could not bring back, unless a restart is all that is missing', () => {
    const view = withManaged({ logsHints: false });
    expect(codesOf(view)).toContain('not_rewindable');
    const pendingRestart = new Map([['wal_log_hints', { from: 'off', to: 'on' }]]);
    expect(codesOf(withLead(view, { configured: { pendingRestart } }))).not.toContain('not_rewindable');
  });
});

describe('a synchronous_standby_names that an operator has set', () => {
  const stream = (applicationName: string, syncState: string, slotName: string | null = null) => ({
    ...{ applicationName, syncState, slotName, state: 'streaming' },
    ...{ clientAddress: null, sentLsn: null, replayLsn: null, sinceWallMs: 0 },
  });
  const lookWith = (synchronousStandbyNames: string, ...replication: ReturnType<typeof stream>[]) => ({
    settings: { ...aPrimaryLook().settings, synchronousStandbyNames },
    replication,
  });

  test.each([
    [lookWith('old', stream('beta', 'async')), '0 of 1 standbys confirm: every commit waits'],
    [lookWith('ANY 2 (beta)', stream('beta', 'quorum')), '1 of 2 standbys confirm: every commit waits'],
    [
      lookWith('*', stream('app', 'sync', 'orders')),
      '0 of 1 standbys confirm: a logical consumer confirms commits instead',
    ],
    [lookWith('app', stream('app', 'sync', 'orders')), undefined],
    [lookWith('ANY 1 (beta, gamma)', stream('beta', 'quorum')), undefined],
    [lookWith(''), undefined],
  ])('is reported in every mode if too few standbys satisfy it (%#)', (look, words) => {
    for (const view of [withLook('alpha', look), managed('alpha', { config: leadConfig({}), look })]) {
      const problem = plan(view).problems.find(({ code }) => code === 'no_synchronous_standby');
      expect(problem?.what.split("', and ")[1]).toBe(words);
    }
  });

  test.each([
    ['its standby is gone', lookWith('beta'), '0 of 1 standbys confirm: every commit waits'],
    [
      'its standby hangs',
      { ...lookWith('beta', stream('beta', 'sync')), waitingCommits: ['41 700'] },
      'its standbys are connected but do not confirm: commits wait',
    ],
  ])("commits that wait are reported after some seconds, also with slotkeeper's own list: %s", (_, look, words) => {
    const keys = managedKeys({ sync: aKey({ leader: 'alpha', standbys: ['beta'] }) });
    const seen = { kind: 'look', startedAtMs: nowMs, look: aPrimaryLook(look) } as const;
    const wordsOf = (view: View) =>
      plan(view)
        .problems.find(({ code }) => code === 'no_synchronous_standby')
        ?.what.split("', and ")[1];
    const own = after(managed('alpha', { config: synchronous, keys, look }), [seen]);
    expect(wordsOf(own)).toBeUndefined();
    for (const view of [own, after(withLook('alpha', look), [seen])]) expect(wordsOf(later(view, 8_000))).toBe(words);
  });

  test.each([
    ['a procedure that commits each row is not reported', ['700', '900', '1100', '1300'], false],
    ['one commit that waits in every look is reported', ['700', '700', '700', '700'], true],
  ])('%s', (_, xids, isReported) => {
    const look = lookWith('beta', stream('beta', 'sync'));
    const seen = xids.map(
      (xid) => ({ kind: 'look', startedAtMs: nowMs, look: aPrimaryLook({ ...look, waitingCommits: [xid] }) }) as const,
    );
    const { problems } = plan(after(withLook('alpha', look), seen, 3_000));
    expect(problems.some(({ code }) => code === 'no_synchronous_standby')).toBe(isReported);
  });

  test.each([
    ['FIRST 1 (beta, gamma)', ['alpha', 'beta', 'gamma'], true],
    ['*', ['alpha', 'beta', 'gamma'], true],
    ['beta', ['alpha', 'beta'], false],
    ['barman', ['alpha', 'beta', 'gamma'], false],
  ])('%s among %j is reported as ignored by elections: %s', (list, members, isReported) => {
    const keys = managedKeys({ members: membersKey(...members) });
    const view = managed('alpha', { config: leadConfig({}), keys, look: lookWith(list, stream('beta', 'sync')) });
    expect(codesOf(view).includes('synchronous_standby_names')).toBe(isReported);
  });

  const sslOf = (mode: string) => ({ ssl: readSsl((name) => (name === 'sslmode' ? mode : null)) });

  test("must list the members' names before a takeover", () => {
    const fixes = (names: string) =>
      streamFindings(managed('alpha', { look: lookWith(names, stream('old', 'sync')) }), sslOf('prefer')).map(
        ({ fix }) => fix,
      );
    expect(fixes('old')).toEqual([expect.stringMatching(/^add beta to/)]);
    expect(fixes('FIRST 1 (old, Beta)')).toEqual([]);
    const standby = managed('beta', { look: lookWith('ANY 1 (old, older)') });
    expect(streamFindings(standby, sslOf('prefer'))).toMatchObject([
      { state: 'warning', fix: expect.stringMatching(/^add alpha/) as string },
    ]);
  });

  test("a takeover must not weaken a standby's sslmode", () => {
    const view = managed('beta', {
      look: { settings: { ...aStandbyLook().settings, conninfoSslMode: 'verify-full' } },
    });
    expect(streamFindings(view, sslOf('require'))).toMatchObject([{ state: 'error' }]);
    expect(streamFindings(view, sslOf('verify-full'))).toEqual([]);
  });
});
