import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { clusterFindings } from '../../../src/commands/doctor/checkup.ts';
import { takeoverLines } from '../../../src/commands/doctor/takeover/difference.ts';
import { hookFindings } from '../../../src/commands/doctor/takeover/hook.ts';
import { serverDifferences } from '../../../src/commands/doctor/takeover/server-differences.ts';
import { splitWords } from '../../../src/config/command-line.ts';
import { noKeys } from '../../../src/domain/cluster.ts';
import { aKey, aMember, someKeys } from '../../support/turns.ts';
import { commandsIn } from '../../support/typed-fix.ts';

const linesOf = (preview: Partial<Parameters<typeof serverDifferences>[0]>): readonly string[] =>
  takeoverLines('alpha', serverDifferences({ settings: [], rules: [], ...preview })).slice(1);

describe('the preview of a takeover', () => {
  test('says which changes wait for a restart', () => {
    expect(linesOf({ settings: [{ name: 'wal_level', from: 'replica', to: 'logical', needsRestart: true }] })).toEqual([
      '  setting wal_level: replica -> logical (at the next restart)',
    ]);
  });

  test('ignores comments and spacing in rules, but not their order', () => {
    const from = ['# Do not edit', 'local\tall  all peer # admins', '', 'host "a  #b" all all md5'];
    const [local, host] = ['local all all peer', 'host "a  #b" all all md5'];
    expect(linesOf({ rules: [{ name: 'pg_hba.conf', from, to: [local, host] }] })).toEqual(['  nothing']);
    expect(linesOf({ rules: [{ name: 'pg_hba.conf', from, to: [host, local] }] })).toHaveLength(2);
  });

  test('shows no secret', () => {
    const settings = Object.entries({
      archive_command: 'upload --auth HUSH %p',
      'vault.key': 'HUSH',
      primary_conninfo: 'password=HUSH sslpassword=HUSH',
    }).map(([name, from]) => ({ name, from, to: '', needsRestart: false }));
    const to = ['host all all all ldap ldapbindpasswd="a HUSH"', 'host all all all radius radiussecrets="""a"",HUSH"'];
    const lines = linesOf({ settings, rules: [{ name: 'pg_hba.conf', from: [], to }] });
    expect(lines).toHaveLength(6);
    expect(lines.join('\n')).not.toContain('HUSH');
  });
});

describe('the leader beside Patroni', () => {
  const wrong = (...keys: Parameters<typeof clusterFindings>): readonly string[] =>
    clusterFindings(...keys).flatMap(({ state, subject }) => (state === 'ok' ? [] : [subject]));

  test("is Patroni's, even if no agent runs", () => {
    expect(clusterFindings(noKeys, someKeys())[0]).toMatchObject({ state: 'ok', found: 'alpha (Patroni)' });
    expect(wrong(noKeys, someKeys())).toEqual([]);
  });

  test('must exist, and must have an agent if standbys have one', () => {
    expect(wrong(noKeys, someKeys({ leader: null }))).toEqual(['leader']);
    expect(wrong(someKeys({ leader: null }), someKeys())).toEqual(['status']);
  });

  test('is not said to lack an agent that runs', () => {
    const members = new Map([['alpha', aKey(aMember('alpha', { state: 'stopping' }), { session: 's' })]]);
    expect(clusterFindings(someKeys({ leader: null, members }), someKeys())[0]).toMatchObject({
      state: 'error',
      found: "alpha holds Patroni's leader lock, but its server is not running (stopping)",
      fix: 'check the logs of Patroni and PostgreSQL on alpha',
    });
  });
});

describe("Patroni's pre_promote", () => {
  const documented = (page: string): readonly string[] => {
    const text = readFileSync(new URL(`../../../docs/${page}`, import.meta.url), 'utf8');
    return [...text.matchAll(/^ +pre_promote: (.*)$/gm)].map(([, hook = '']) => hook);
  };

  /** Whether Patroni would promote if slotkeeper exits with this status; null = it is not installed. */
  function promotes(hook: string, status: number | null): boolean {
    const folder = mkdtempSync(join(tmpdir(), 'slotkeeper-test-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    symlinkSync('/bin/sh', join(folder, 'sh'));
    if (status !== null) writeFileSync(join(folder, 'slotkeeper'), `#!/bin/sh\nexit ${status}\n`, { mode: 0o755 });
    const [program = '', ...words] = splitWords(hook) ?? [];
    return spawnSync(program, words, { env: { PATH: folder } }).status === 0;
  }

  const vetoesOf = (hook: string): unknown => [null, 0, 1, 2, 3, 4].filter((status) => !promotes(hook, status));

  test('in the manual is harmless without slotkeeper, and only `ready` can veto a promotion', () => {
    expect(documented('beside-patroni.md').map(vetoesOf)).toEqual([[], [1]]);
    expect(documented('beside-patroni.md')).toContain(documented('switchover-and-failover.md')[0]);
  });

  test.each([
    [['ready'], [1]],
    [['promote', '--prepare'], []],
  ])('that calls %s directly gets a harmless wrapper from doctor', (words, vetoes) => {
    const [finding] = hookFindings('alpha', ['slotkeeper', ...words, '/etc/patroni/config.yml']);
    const [hook = ''] = commandsIn(finding?.fix ?? '');
    expect(vetoesOf(hook)).toEqual(vetoes);
    expect(documented('beside-patroni.md').join('\n')).toContain(hook.slice(0, -1));
    expect(hookFindings('alpha', ['sh', ...(splitWords(hook) ?? []).slice(1)])).toEqual([]);
  });
});
