import { isIP } from 'node:net';

/** The line of pg_hba.conf that admits one login with a password. `encryption`: the server's `password_encryption`. */
export function hbaLine(database: string, user: string, host: string, encryption: string | undefined): string {
  const source = host + (isIP(host) === 0 ? '' : isIP(host) === 4 ? '/32' : '/128');
  return `host ${hbaWord(database)} ${hbaWord(user)} ${source} ${encryption === 'md5' ? 'md5' : 'scram-sha-256'}`;
}

function hbaWord(name: string): string {
  return /^\w+$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;
}
