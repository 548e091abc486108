/** Where the Consul agent is and how to authenticate to it: part of the configuration's section `consul`. */
export interface ConsulEndpoint {
  readonly host: string;
  readonly port: number;
  readonly scheme: 'http' | 'https';
  /** The ACL token itself. */
  readonly token: string | null;
  /** A file with the token; overrides `token`. */
  readonly tokenFile: string | null;
  readonly dc: string | null;
  /** Whether Consul's certificate is verified. */
  readonly verify: boolean;
  /** Paths of PEM files: the authority to trust, and a client certificate with its key. */
  readonly cacert: string | null;
  readonly cert: string | null;
  readonly key: string | null;
  /** A Unix socket, used instead of `host` and `port`. */
  readonly socketPath?: string | undefined;
  /** A directory of authorities, used if there is no `cacert`. */
  readonly capath?: string | undefined;
  /** The name expected in Consul's certificate, instead of `host`. */
  readonly tlsServerName?: string | undefined;
  /** `user:password` for a proxy in front of Consul. */
  readonly httpAuth?: string | undefined;
  /** For Consul Enterprise. */
  readonly enterpriseNamespace?: string | undefined;
  readonly partition?: string | undefined;
}
