// Node.js cannot enter a namespace. The test process reaches the lab's network through Unix sockets that a relay on `client` serves.

import { existsSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { createRequire } from 'node:module';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { eventually } from '../eventually.ts';
import type { Program } from './machine.ts';
import type { Network } from './network.ts';

export interface Route {
  readonly path: string;
  readonly host: string;
  readonly port: number;
}

/** Runs a TypeScript file of this folder. */
export function scriptAsRoot(name: string, ...args: readonly string[]): Program {
  const main = fileURLToPath(new URL(name, import.meta.url));
  const tsx = createRequire(import.meta.url).resolve('tsx');
  return { command: process.execPath, args: ['--import', tsx, main, ...args], user: 'root' };
}

export async function startRelay(network: Network, routes: readonly Route[]): Promise<void> {
  await network.spawn('client', 'relay', scriptAsRoot('relay-main.ts', JSON.stringify(routes)));
  await eventually(() => routes.every(({ path }) => existsSync(path)), { what: 'the relay', timeoutMs: 90_000 });
}

/** An HTTP request over a Unix socket, with TLS if `ca` is set. Resolves to null for status 404. */
export function requestJson(
  options: RequestOptions & { readonly socketPath: string },
  body?: unknown,
): Promise<unknown> {
  const request = options.ca === undefined ? httpRequest : httpsRequest;
  return new Promise((resolve, reject) => {
    request({ ...options, agent: false, signal: AbortSignal.timeout(10_000) }, (response) => {
      const parse = (answer: string): unknown => {
        if (response.statusCode === 404) return null;
        if (response.statusCode === 200) return JSON.parse(answer);
        throw new Error(`${String(options.path)}: status ${String(response.statusCode)}: ${answer}`);
      };
      resolve(text(response).then(parse));
    })
      .on('error', reject)
      .end(body === undefined ? undefined : JSON.stringify(body));
  });
}
