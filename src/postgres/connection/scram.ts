import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
// @ts-expect-error pg has no types for its inner modules.
import cryptoOfPg from 'pg/lib/crypto/utils.js';

/**
 * Makes `pg` compute SCRAM on the calling thread, which takes about 2 ms. It uses Web Crypto, which runs in libuv's thread pool:
 * while a hung disk occupies that, no login would complete, not even a witness's on another host. `pg` has no option for this.
 */
export function computeScramInline(): void {
  const hashByName = (name: string, data: Uint8Array): Buffer =>
    createHash(name.replace('SHA-', 'sha')).update(data).digest();
  Object.assign(cryptoOfPg as object, {
    hashByName,
    sha256: (data: Uint8Array): Buffer => hashByName('SHA-256', data),
    hmacSha256: (key: Uint8Array, text: string): Buffer => createHmac('sha256', key).update(text).digest(),
    deriveKey: (password: string, salt: Uint8Array, iterations: number): Buffer =>
      pbkdf2Sync(password, salt, iterations, 32, 'sha256'),
  });
}
