// Answers DNS queries (RFC 1035) for IPv4 addresses. The arguments are its own address and a zone file, which it reads for each query.

import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import process from 'node:process';
import type { Zone } from './name-server.ts';

const [address = '', file = ''] = process.argv.slice(2);
const headerBytes = 12;
const typeA = 1;
const socket = createSocket('udp4');

socket.on('message', (query, sender) => {
  const labels: string[] = [];
  let at = headerBytes;
  for (let length = query[at] ?? 0; length > 0; length = query[at] ?? 0) {
    labels.push(query.toString('ascii', at + 1, at + 1 + length));
    at += 1 + length;
  }
  const entry = (JSON.parse(readFileSync(file, 'utf8')) as Zone)[labels.join('.').toLowerCase()];
  const hasRecord = entry !== undefined && query.readUInt16BE(at + 1) === typeA;
  // An authoritative answer to one question; 3 is NXDOMAIN.
  const header = [0x85, entry === undefined ? 0x83 : 0x80, 0, 1, 0, hasRecord ? 1 : 0, 0, 0, 0, 0];
  // A pointer to the question's name, type A, class IN, a TTL of 0, and four bytes of data.
  const record = hasRecord
    ? [0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, ...entry.address.split('.').map(Number)]
    : [];
  const question = query.subarray(headerBytes, at + 5);
  const answer = Buffer.concat([query.subarray(0, 2), Buffer.from(header), question, Buffer.from(record)]);
  setTimeout(() => socket.send(answer, sender.port, sender.address), entry?.delayMs ?? 0);
});
socket.bind(53, address, () => console.log('listening'));
