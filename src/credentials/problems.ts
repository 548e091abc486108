import type { Problem } from '../domain/problem.ts';
import { hints } from '../domain/runbook/problems.ts';
import type { CertificateValidity, CredentialState } from './credential.ts';

const shortestNoticeMs = 5 * 60_000;
const longestNoticeMs = 30 * 24 * 3_600_000;

/** The last fifth of the lifetime, so that a short-lived certificate that is renewed on schedule causes no warning. */
function noticeMs({ notBeforeMs, notAfterMs }: CertificateValidity): number {
  return Math.min(longestNoticeMs, Math.max(shortestNoticeMs, (notAfterMs - notBeforeMs) / 5));
}

/** A certificate that several settings name is reported once, under the first of them. */
export function credentialProblems({ errors, certificates }: CredentialState, nowWallMs: number): readonly Problem[] {
  const distinct = certificates.filter(
    (it) => it === certificates.find(({ path, notAfterMs }) => path === it.path && notAfterMs === it.notAfterMs),
  );
  const fix = hints.credential_unusable;
  return [
    ...errors.map((what): Problem => ({ code: 'credential_unusable', severity: 'warning', what, fix })),
    ...distinct.flatMap((certificate) => expiryProblem(certificate, nowWallMs) ?? []),
  ];
}

function expiryProblem(certificate: CertificateValidity, nowWallMs: number): Problem | null {
  const { setting, path, notAfterMs } = certificate;
  if (notAfterMs - nowWallMs > noticeMs(certificate)) return null;
  const name = `the certificate from ${setting} (${path})`;
  const time = new Date(notAfterMs).toISOString();
  const fix = hints.certificate_expiring;
  return notAfterMs > nowWallMs
    ? { code: 'certificate_expiring', severity: 'warning', what: `${name} expires at ${time}`, fix }
    : { code: 'certificate_expired', severity: 'error', what: `${name} expired at ${time}`, fix };
}
