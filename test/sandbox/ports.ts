import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import process from 'node:process';

// Below the range from which the system takes the ports of outgoing connections: a server that a test kills and starts
// again on its port would otherwise find it taken by some client now and then.
const firstPort = 10_240;
const lastPort = 31_999;

// A port stays with its server while that is stopped, so a probe cannot tell whether another test process owns it.
// Each process therefore reserves whole blocks, by listening on the first port of the block until it exits.
const blockSize = 32;
const blocks = Math.floor((lastPort - firstPort + 1) / blockSize);

const reserved: number[] = [];

/** A loopback port that is free for TCP and UDP, and that no running test process has handed out. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = reserved.shift();
    if (port === undefined) await reserveBlock();
    else if ((await isFreeForTcp(port)) && (await isFreeForUdp(port))) return port;
  }
}

async function reserveBlock(): Promise<void> {
  for (let step = 0; step < blocks; step += 1) {
    const first = firstPort + ((process.pid + step) % blocks) * blockSize;
    if (!(await holdUntilExit(first))) continue;
    for (let port = first + 1; port < first + blockSize; port += 1) reserved.push(port);
    return;
  }
  throw new Error(`no free port between ${firstPort} and ${lastPort}`);
}

function holdUntilExit(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const holder = createServer((socket) => socket.destroy());
    holder.once('error', () => resolve(false));
    holder.listen({ host: '127.0.0.1', port, exclusive: true }, () => {
      holder.unref();
      resolve(true);
    });
  });
}

function isFreeForTcp(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen({ host: '127.0.0.1', port, exclusive: true }, () => probe.close(() => resolve(true)));
  });
}

function isFreeForUdp(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createSocket('udp4');
    probe.once('error', () => {
      probe.close();
      resolve(false);
    });
    probe.bind({ address: '127.0.0.1', port, exclusive: true }, () => probe.close(() => resolve(true)));
  });
}
