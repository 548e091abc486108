import { renameSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { members, type Member } from './hosts.ts';
import type { Network } from './network.ts';
import { scriptAsRoot } from './relay.ts';

/** `consul` is the Consul agent on the host that asks. */
export type Named = Member | 'consul';
export const allNamed: readonly Named[] = [...members, 'consul'];

/** By full name. */
export type Zone = Readonly<Record<string, { readonly address: string; readonly delayMs: number }>>;

/** Longer than the 5 s after which the resolver asks again, and shorter than the 10 s after which it gives up. */
const slowMs = 8_000;

/** In a domain that is reserved for tests. /etc/hosts has only the short names, which the lab uses itself. */
export function fullNameOf(named: Named): string {
  return `${named}.lab.test`;
}

/** A name server on `client`. It forwards nothing. */
export class NameServer {
  readonly #network: Network;
  readonly #file: string;
  #slow: readonly Named[] = [];

  constructor(network: Network) {
    this.#network = network;
    this.#file = network.path('client', 'zone.json');
  }

  async start(): Promise<void> {
    const network = this.#network;
    this.publish();
    await network.spawn('client', 'dns', scriptAsRoot('name-server-main.ts', network.addressOf('client'), this.#file));
    await eventually(async () => (await readFile(join(network.logs, 'client-dns.log'), 'utf8')).includes('listening'), {
      what: 'the name server',
      timeoutMs: 90_000,
    });
  }

  /** From now on, only the answers for these names are late. */
  slowDown(names: readonly Named[]): void {
    this.#slow = names;
    this.publish();
  }

  /** Call it when an address has changed. */
  publish(): void {
    const zone: Zone = Object.fromEntries(
      allNamed.map((named) => [
        fullNameOf(named),
        {
          address: named === 'consul' ? '127.0.0.1' : this.#network.addressOf(named),
          delayMs: this.#slow.includes(named) ? slowMs : 0,
        },
      ]),
    );
    writeFileSync(`${this.#file}.new`, JSON.stringify(zone));
    renameSync(`${this.#file}.new`, this.#file);
  }
}
