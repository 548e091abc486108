// With NODE_EXTRA_CA_CERTS, Node.js 20 parses every root certificate at its start, which takes three times as long as the start
// itself. Tests start thousands of agents and commands, and only downloads need those certificates.

import process from 'node:process';

/** The environment for a program that may download something. */
export const forDownloads: Readonly<Record<string, string | undefined>> = {
  NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'],
};

export function withholdExtraCertificates(): void {
  delete process.env['NODE_EXTRA_CA_CERTS'];
}
