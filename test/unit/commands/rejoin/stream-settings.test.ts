import { describe, expect, test } from 'vitest';
import { withSettings } from '../../../../src/commands/host/host-settings.ts';
import { isLeftOut, nameFor, repointed, slotFor } from '../../../../src/commands/rejoin/stream-settings.ts';
import { someKeys } from '../../../support/turns.ts';

const node2 = { host: 'node2', port: 5433 };

describe('a repointed primary_conninfo', () => {
  test.each([
    [
      String.raw`user=repl password='a \'b' host=old port=1 sslmode=verify-full`,
      String.raw`user=repl password='a \'b' host=node2 port=5433 sslmode=verify-full`,
    ],
    ['host=a,b hostaddr=10.0.0.1,10.0.0.2 host=c user=repl', 'host=node2 user=repl port=5433'],
    [
      'postgres://repl:secret@old:1/shop?sslmode=require',
      'user=repl password=secret host=node2 port=5433 dbname=shop sslmode=require',
    ],
  ])('keeps everything but the address of %s', (before, after) => {
    expect(repointed(before, node2, 'beta')).toBe(`${after} application_name=beta`);
    expect(repointed(`${after} application_name=old`, node2, 'beta')).toBe(`${after} application_name=beta`);
  });

  test('is refused without quoting a text that may hold a password', () => {
    expect(() => repointed(`password='secret`, node2, 'beta')).toThrow(
      /^primary_conninfo cannot be parsed; correct or remove it$/,
    );
  });
});

test.each([
  ['host=old', '', '', 'beta'],
  ['host=old application_name=standby_b', '', '', 'standby_b'],
  ['host=old application_name=alpha', '', '', 'beta'],
  ['host=old', '15/main', 'FIRST 1 ("15/main")', '15/main'],
  ['host=old', '', 'WalReceiver', 'walreceiver'],
])(
  'with %s, cluster_name "%s" and synchronous standbys "%s", the new name is %s',
  (conninfo, clusterName, awaitedNames, name) => {
    expect(nameFor({ member: 'beta', conninfo, clusterName, isCopied: false, awaitedNames }, someKeys())).toBe(name);
  },
);

test('a name that came with a copy is not kept, even if commits wait for it', () => {
  const naming = { conninfo: 'host=old application_name=standby_a', clusterName: '', awaitedNames: 'standby_a' };
  expect(nameFor({ ...naming, member: 'beta', isCopied: true }, someKeys())).toBe('beta');
  const implied = { conninfo: '', clusterName: 'alpha', awaitedNames: 'alpha' };
  expect(nameFor({ ...implied, member: 'beta', isCopied: true }, someKeys())).toBe('beta');
});

test.each([
  ['', false],
  ['*', false],
  ['ANY 1 (gamma, "Beta")', false],
  ['FIRST 1 (gamma)', true],
  ['"beta two"', true],
])('synchronous standbys "%s" leave out beta: %s', (awaitedNames, expected) => {
  expect(isLeftOut('beta', awaitedNames)).toBe(expected);
});

test.each([
  ['', 'beta'],
  ['standby_b', 'standby_b'],
  ['alpha', 'beta'],
])('with primary_slot_name "%s", the slot is %s', (configured, slot) => {
  expect(slotFor('beta', 'beta', configured, someKeys())).toBe(slot);
});

test('each setting stands once in postgresql.auto.conf, and in its old place', () => {
  const before = `# comment\nPrimary_Conninfo='a'\nwork_mem = '8MB'\nprimary_conninfo = 'b'`;
  const settings = { primary_conninfo: `password='x'`, primary_slot_name: 'beta' };
  const after = withSettings(before, settings);
  expect(after).toBe(`# comment\nprimary_conninfo = 'password=''x'''\nwork_mem = '8MB'\nprimary_slot_name = 'beta'\n`);
  expect(withSettings(after, settings)).toBe(after);
});
