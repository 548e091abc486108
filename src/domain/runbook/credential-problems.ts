import type { Entry } from './entry.ts';

export const credentialProblemEntries = {
  credential_unusable: {
    means: 'A certificate, key, token or password is missing, incomplete or mismatched, or the server refuses it.',
    byItself:
      'The agent keeps using the last one that worked and checks again every few seconds. A restart loses that copy.',
    toDo: 'correct the file, or the setting and run `slotkeeper reload`, before the previous credential is revoked or the agent restarts',
  },
  certificate_expiring: {
    means: 'A certificate in use is in the last fifth of its lifetime, and expires within 30 days.',
    toDo: 'replace the file with a renewed certificate',
    also: 'The log of the agent names the file.',
  },
  certificate_expired: {
    means: 'A certificate in use has expired. Open connections continue, but new ones fail.',
    byItself: 'With `ha: manage`, a primary whose agent cannot reach Consul is stopped at the end of its lease.',
    toDo: 'replace the file with a renewed certificate',
    also: 'The log of the agent names the file.',
  },
} satisfies Readonly<Record<string, Entry>>;
