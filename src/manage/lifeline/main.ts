// The lifeline: a small process beside the agent, which stops the server when its lease is over and the agent cannot. It
// has next to no imports, so that it stays small and nothing in it has to wait for anything. See `keeper.ts`.

import { write, writeFileSync } from 'node:fs';
import { describeError } from '../../base/errors.ts';
import { keeper, type Keeper } from './keeper.ts';
import { asLine, eachMessage, type Reply, type Request } from './message.ts';

const { stdin, stdout } = process;
let isAgentThere = true;
let kept: Promise<Keeper> | null = null;
/** Requests are handled in order, so that an earlier one cannot override a later one. */
let handled: Promise<void> = Promise.resolve();

// Signals that end other processes of a service or a session must not end this one. It ends by itself when nothing is left to do.
for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => undefined);
stdout.on('error', () => undefined);
stayWhenMemoryIsShort();
// There is so little garbage that V8 would let it accumulate for hours. A collection takes milliseconds.
setInterval(() => globalThis.gc?.(), 300_000).unref();

const reply = (message: Reply): void => {
  if (isAgentThere) stdout.write(asLine(message));
  // Not awaited, because the reader may hang.
  else if (message.kind === 'said')
    write(2, `slotkeeper lifeline: ${message.wasDown === false ? 'ERROR: ' : ''}${message.text}\n`, () => undefined);
};

/** Closes standard input, which is all that keeps the process running. */
const finish = (): void => {
  stdin.destroy();
};

const take = (request: Request): void => {
  if (request.kind === 'begin') {
    kept = keeper(request.order, { reply, finish });
    kept
      .then(() => reply({ kind: 'ready' }))
      .catch((error: unknown) => {
        reply({ kind: 'said', text: `could not start the lifeline: ${describeError(error)}` });
        process.exitCode = 1;
        finish();
      });
    return;
  }
  if (request.kind === 'await_successor') {
    handled = handled.then(async () => (await kept)?.awaitSuccessor()).catch(() => undefined);
    return;
  }
  if (request.kind === 'consul') {
    kept?.then((keeping) => keeping.useConsul(request.consul)).catch(() => undefined);
    return;
  }
  const { number, guard } = request;
  handled = handled
    .then(async () => (await kept)?.guard(number, guard))
    .catch((error: unknown) => reply({ kind: 'refused', number, why: describeError(error) }));
};

const loseAgent = (): void => {
  if (!isAgentThere) return;
  isAgentThere = false;
  kept?.then((keeping) => keeping.loseAgent()).catch(() => undefined);
};

stdin.setEncoding('utf8');
stdin.on(
  'data',
  eachMessage((message) => take(message as Request)),
);
for (const end of ['end', 'close', 'error'] as const) stdin.on(end, loseAgent);

/** If this is allowed, the kernel kills this process last when memory runs out. */
function stayWhenMemoryIsShort(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '-1000');
  } catch {
    // Only root may, and not in every container.
  }
}
