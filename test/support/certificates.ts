import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Authority {
  readonly cert: string;
  /** A certificate for 127.0.0.1 and `name`, or with the given `alternatives`. Its validity is given in seconds from now. */
  issue(
    name: string,
    options?: { readonly from?: number; readonly to?: number; readonly alternatives?: string },
  ): KeyPair;
  /** Revokes certificates, and returns the list of all that are revoked. */
  revoke(pairs: readonly KeyPair[]): string;
}

export const daySeconds = 86_400;

const newKey = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
const config = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
unique_subject = no
copy_extensions = copy
policy = names
[names]
commonName = supplied
`;

/** A new certificate authority, with its files in a directory below `parent`. Needs `openssl`. */
export function makeAuthority(parent: string, title: string): Authority {
  const folder = mkdtempSync(join(parent, 'ca-'));
  const openssl = (words: string): void =>
    void execFileSync('openssl', words.split(' '), { cwd: folder, stdio: 'pipe' });
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  const date = (seconds: number): string =>
    `${new Date(Date.now() + seconds * 1_000).toISOString().replaceAll(/\D/g, '').slice(2, 14)}Z`;
  writeFileSync(join(folder, 'ca.cnf'), config);
  writeFileSync(join(folder, 'index'), '');
  openssl(`req -x509 ${newKey} -days 365 -subj /CN=${title} -keyout ca.key -out ca.pem`);
  return {
    cert: read('ca.pem'),
    revoke: (pairs) => {
      const ca = 'ca -config ca.cnf -cert ca.pem -keyfile ca.key';
      for (const { cert } of pairs) {
        writeFileSync(join(folder, 'revoked'), cert);
        openssl(`${ca} -revoke revoked`);
      }
      openssl(`${ca} -gencrl -crldays 30 -out crl`);
      return read('crl');
    },
    issue: (name, { from = -60, to = 90 * daySeconds, alternatives = `IP:127.0.0.1,DNS:${name}` } = {}) => {
      const extension = alternatives === '' ? '' : ` -addext subjectAltName=${alternatives}`;
      openssl(`req ${newKey} -subj /CN=${name}${extension} -keyout key -out request`);
      const period = `-startdate ${date(from)} -enddate ${date(to)}`;
      openssl(`ca -batch -notext -config ca.cnf -cert ca.pem -keyfile ca.key -in request -out cert ${period}`);
      return { cert: read('cert'), key: read('key') };
    },
  };
}
