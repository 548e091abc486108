/** The validity period of a certificate, in milliseconds since 1970. */
export interface CertificateValidity {
  readonly setting: string;
  readonly path: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface CredentialState {
  /** Why a configured credential is not in use. */
  readonly errors: readonly string[];
  /** The certificates in use, which are not always those in the files. */
  readonly certificates: readonly CertificateValidity[];
}

/** Secrets that can be replaced while the program runs. */
export interface Credential {
  /** Checks for a replacement and adopts it if it is usable. Takes bounded time and never rejects. */
  refresh(): Promise<void>;
  /** Does no I/O. */
  state(): CredentialState;
}

/** Several credentials as one. What they have in common is reported once. */
export function combined(parts: readonly Credential[]): Credential {
  return {
    refresh: async () => {
      await Promise.all(parts.map((part) => part.refresh()));
    },
    state: () => {
      const states = parts.map((part) => part.state());
      const certificates = states.flatMap((state) => state.certificates);
      return {
        errors: [...new Set(states.flatMap((state) => state.errors))],
        certificates: [...new Map(certificates.map((it) => [it.setting, it])).values()],
      };
    },
  };
}
