// Forwards Unix sockets to TCP addresses. The argument is a JSON array of routes.

import { connect, createServer } from 'node:net';
import process from 'node:process';
import type { Route } from './relay.ts';

for (const { path, host, port } of JSON.parse(process.argv[2] ?? '[]') as readonly Route[]) {
  createServer((near) => {
    const far = connect({ host, port, noDelay: true });
    near.on('error', () => undefined).on('close', () => far.destroy());
    far.on('error', () => near.destroy());
    near.pipe(far).pipe(near);
  }).listen(path);
}
