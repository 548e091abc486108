import { ADDRCONFIG, promises as dns } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { type Addresses, createResolver, type Outlasts } from './resolver.ts';

/** One for the process, like the threads that it rations. `getaddrinfo` also reads /etc/hosts and follows nsswitch.conf. */
const resolver = createResolver((name, hints) => dns.lookup(name, { all: true, hints }));

/** The option `lookup` for sockets. */
export const lookup: LookupFunction = (name, { all, hints = 0 }, done) => {
  resolver.resolve(name, hints).then(
    (addresses) => {
      const [first] = addresses;
      if (all === true || first === undefined) done(null, [...addresses]);
      else done(null, first.address, first.family);
    },
    (error: unknown) => done(error as NodeJS.ErrnoException, []),
  );
};

/** The addresses of all families, also of those that this host cannot connect to. */
export function addressesOf(name: string): Promise<Addresses> {
  return resolver.resolve(name, 0);
}

/** For a host that the lease depends on: connections use its last address when the name server is slow or fails. */
export function keepAddress(host: string, outlasts: Outlasts): void {
  resolver.keep(host, outlasts);
}

/** As `keepAddress`, for a host that may be needed for the first time during an outage. Its name is resolved now. */
export function prepareAddress(host: string, outlasts: Outlasts): void {
  resolver.keep(host, outlasts);
  // With the flags of a socket, which then shares this lookup, and reports its failure.
  if (isIP(host) === 0 && /^\w/.test(host)) resolver.resolve(host, ADDRCONFIG).catch(() => undefined);
}

/** Ends `keepAddress(host, 'outage')`. */
export function forgetAddress(host: string): void {
  resolver.forget(host);
}
