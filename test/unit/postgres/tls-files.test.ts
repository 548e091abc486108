import { expect, test } from 'vitest';
import { roleTls } from '../../../src/postgres/connection/tls-files.ts';

const ssl = { mode: 'verify-full', rootCert: null, cert: null, key: null } as const;

test('verify-full without a root certificate falls back to the CAs of Node.js, with a warning', () => {
  const { value } = roleTls('superuser.', ssl).parse(new Map(), null);
  expect(value.ca).toBeUndefined();
  expect(value.warning).toContain('superuser.sslrootcert is not set');
  expect(roleTls('', { ...ssl, mode: 'require' }).parse(new Map(), null).value.warning).toBeUndefined();
});

test('a root certificate that is configured or in use is never replaced by them', () => {
  const inUse = { value: { ca: 'the former root.crt', missing: [] }, certificates: [] };
  expect(() => roleTls('', ssl).parse(new Map(), inUse)).toThrow('needs a root certificate file');
  expect(() => roleTls('', { ...ssl, rootCert: '/absent' }).parse(new Map(), null)).toThrow('/absent');
});

test('the fallback does not ignore a revocation list', () => {
  const source = roleTls('', { ...ssl, crl: '/revoked.crl' });
  expect(() => source.parse(new Map([['/revoked.crl', 'text']]), null)).toThrow('no PEM revocation list in sslcrl');
});
