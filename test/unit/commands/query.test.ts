import { describe, expect, it } from 'vitest';
import { credentialsOf } from '../../../src/commands/clients/query.ts';
import { UsageError } from '../../../src/commands/failure.ts';

describe('as whom a query comes', () => {
  const env = { HOME: '/nowhere', PGUSER: 'reader', PGPASSWORD: 'HUSH', PGSSLMODE: 'verify-full', PGSSLROOTCERT: 'ca' };

  it("is what libpq's environment says", () => {
    expect(credentialsOf(null, null, env)).toEqual({
      ...{ user: 'reader', password: 'HUSH', passfile: null },
      ssl: { mode: 'verify-full', rootCert: 'ca', cert: null, key: null },
    });
  });

  it('is what a person says first', () => {
    expect(credentialsOf('me', 'typed', env)).toMatchObject({ user: 'me', password: 'typed' });
  });

  it('takes no encryption for another one', () => {
    expect(() => credentialsOf(null, null, { PGSSLMODE: 'verify' })).toThrow(UsageError);
  });
});
