import type { Problem } from '../domain/problem.ts';
import type { CertificateValidity, CredentialState } from './credential.ts';

const shortestNoticeMs = 5 * 60_000;
const longestNoticeMs = 30 * 24 * 3_600_000;

/** The last fifth of the lifetime, so that a short-lived certificate that is renewed on schedule causes no warning. */
function noticeMs({ notBeforeMs, notAfterMs }: CertificateValidity): number {
  return Math.min(longestNoticeMs, Math.max(shortestNoticeMs, (notAfterMs - notBeforeMs) / 5));
}

/** At most one problem per code, because the View stores reported problems by code. */
export function credentialProblems({ errors, certificates }: CredentialState, nowWallMs: number): readonly Problem[] {
  const expired = certificates.filter((it) => it.notAfterMs <= nowWallMs);
  const expiring = certificates.filter((it) => !expired.includes(it) && it.notAfterMs - nowWallMs <= noticeMs(it));
  const renew = 'replace the file with a renewed certificate';
  const problems: readonly Problem[] = [
    {
      code: 'credential_unusable',
      severity: 'warning',
      what: errors.join('; '),
      fix: 'correct the file or the setting before the previous credential is revoked or the agent restarts',
    },
    { code: 'certificate_expiring', severity: 'warning', what: listed(expiring, 'expires'), fix: renew },
    { code: 'certificate_expired', severity: 'error', what: listed(expired, 'expired'), fix: renew },
  ];
  return problems.filter(({ what }) => what !== '');
}

function listed(certificates: readonly CertificateValidity[], verb: string): string {
  return certificates
    .map((it) => `the certificate from ${it.setting} (${it.path}) ${verb} at ${new Date(it.notAfterMs).toISOString()}`)
    .join('; ');
}
