import { Socket } from 'node:net';
import { lookup } from '../../names/lookup.ts';

/** A TCP socket with the program's own `lookup`. `pg` has no such option, and calls `connect(port, host)`. */
export class NamedSocket extends Socket {
  override connect(...[port, host]: readonly unknown[]): this {
    return super.connect({ port: Number(port), host: String(host), lookup });
  }
}
