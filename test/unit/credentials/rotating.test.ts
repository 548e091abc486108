import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { boundedReader } from '../../../src/credentials/files.ts';
import { credentialProblems } from '../../../src/credentials/problems.ts';
import { rotating, type RotatingOptions } from '../../../src/credentials/rotating.ts';
import { fileOf, tlsSource, type TlsMaterial } from '../../../src/credentials/tls.ts';
import { daySeconds, makeAuthority } from '../../support/certificates.ts';

const root = mkdtempSync(join(tmpdir(), 'slotkeeper-test-'));
afterAll(() => rmSync(root, { recursive: true }));
const authority = makeAuthority(root, 'ca');
const first = { ...authority.issue('first'), ca: authority.cert };
const second = { ...authority.issue('second'), ca: authority.cert };

function write(folder: string, files: object): string {
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(files)) {
    if (typeof text === 'string') writeFileSync(join(folder, name), text);
    else rmSync(join(folder, name));
  }
  return folder;
}

function loaded(options: RotatingOptions<TlsMaterial> = {}) {
  const live = join(mkdtempSync(join(root, 'files-')), 'live');
  symlinkSync(write(`${live}.1`, first), live);
  const file = (name: string) => fileOf(`x.${name}`, join(live, name));
  const tls = rotating(() => tlsSource({ ca: file('ca'), cert: file('cert'), key: file('key') }), options);
  tls.loadAtStart();
  return { live, tls };
}

describe('TLS files', () => {
  test.each<[string, (live: string) => unknown]>([
    ['overwriting', (live) => write(live, second)],
    [
      'renaming',
      (live) => {
        write(`${live}.2`, second);
        for (const name of ['cert', 'key']) renameSync(join(`${live}.2`, name), join(live, name));
      },
    ],
    [
      'swapping a symbolic link',
      (live) => {
        symlinkSync(write(`${live}.2`, second), `${live}.new`);
        renameSync(`${live}.new`, live);
      },
    ],
  ])('are replaced by %s', async (_how, replace) => {
    const { live, tls } = loaded();
    replace(live);
    await tls.refresh();
    expect(tls.peek()).toEqual(second);
    expect(tls.state().errors).toEqual([]);
  });

  const otherKind = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
  test.each<[string, object, RegExp]>([
    ['missing', { cert: null }, /x\.cert cannot be read: ENOENT/],
    ['empty', { ca: '' }, /x\.ca .* no PEM certificate/],
    ['half a certificate', { cert: second.cert.slice(0, 200) }, /x\.cert .* truncated/],
    ['half a bundle', { ca: authority.cert + authority.cert.slice(0, 200) }, /x\.ca .* truncated/],
    ['half a key', { key: first.key.slice(0, 100) }, /do not match/],
    ['a certificate without its key', { cert: second.cert }, /belongs to another certificate/],
    ['a key of another algorithm', { key: otherKind }, /belongs to another certificate/],
    ['expired', authority.issue('old', { from: -100, to: -10 }), /valid only from/],
    ['not valid yet', authority.issue('early', { from: daySeconds }), /valid only from/],
  ])('stay in use while the replacement is %s', async (_what, files, why) => {
    const { live, tls } = loaded();
    write(live, files);
    await tls.refresh();
    expect(await tls.get()).toEqual(first);
    expect(tls.state().errors).toEqual([expect.stringMatching(why)]);
    write(live, second);
    await tls.refresh();
    expect([tls.peek(), tls.state().errors]).toEqual([second, []]);
  });
});

describe('on a frozen disk', () => {
  test('a credential is available without waiting', async () => {
    const { tls } = loaded({ read: () => new Promise(() => undefined) });
    void tls.refresh();
    expect(await tls.get()).toEqual(first);
  });

  test('at most two reads hang, and reading resumes when they end', async () => {
    const pending: ((text: string) => void)[] = [];
    const reader = boundedReader(
      ({ path }) => (path === 'good' ? Promise.resolve('text') : new Promise((resolve) => pending.push(resolve))),
      5,
    );
    const read = (path: string): Promise<string> => reader({ setting: 'x', path });
    for (const path of ['a', 'a']) await expect(read(path)).rejects.toThrow('timed out reading a');
    expect(await read('good')).toBe('text');
    for (const path of ['b', 'c', 'd']) await expect(read(path)).rejects.toThrow('timed out');
    expect(pending).toHaveLength(2);
    for (const end of pending) end('');
    expect(await read('good')).toBe('text');
  });

  test('requests that wait for one file share a read, and each error names its own setting', async () => {
    const paths: string[] = [];
    const reader = boundedReader(({ path }) => Promise.reject(new Error(`read ${paths.push(path)}`)), 1_000);
    const read = (setting: string, isPrivate = false) => reader({ setting, path: 'a', isPrivate }).catch(String);
    expect(await Promise.all([read('x'), read('y'), read('z', true)])).toEqual([
      'CredentialError: x cannot be read: read 1',
      'CredentialError: y cannot be read: read 1',
      'CredentialError: z cannot be read: read 2',
    ]);
    expect(await read('x')).toContain('read 3');
  });
});

test('each expiring file is one problem, however many settings name it', () => {
  const certificates = ['/a', '/a', '/b'].map((path, at) => ({
    setting: `s${at}`,
    path,
    notBeforeMs: 0,
    notAfterMs: 1,
  }));
  const texts = credentialProblems({ errors: [], certificates }, 0).map(({ what }) => what);
  expect(texts).toEqual([expect.stringContaining('s0 (/a)'), expect.stringContaining('s2 (/b)')]);
});

test.each([
  [3_650 * daySeconds, 31 * daySeconds, []],
  [3_650 * daySeconds, 29 * daySeconds, ['certificate_expiring']],
  [90 * daySeconds, 29 * daySeconds, []],
  [daySeconds, 8 * 3_600, []],
  [daySeconds, 4 * 3_600, ['certificate_expiring']],
  [60, 50, ['certificate_expiring']],
  [daySeconds, 0, ['certificate_expired']],
])('a certificate for %d s with %d s left gives %j', (lifetime, left, codes) => {
  const certificates = [{ setting: 'x', path: '/x', notBeforeMs: 0, notAfterMs: lifetime * 1_000 }];
  const problems = credentialProblems({ errors: [], certificates }, (lifetime - left) * 1_000);
  expect(problems.map(({ code }) => code)).toEqual(codes);
});
