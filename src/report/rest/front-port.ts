import type { TlsOptions } from 'node:tls';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import type { FromFront, FrontSettings, ToFront } from './question.ts';

/** The way to a thread that talks to clients. */
export interface FrontPort {
  readonly send: (message: ToFront) => void;
  /** Ends the thread at once, even in the middle of its work. */
  readonly end: () => void;
}

/** `take` gets the messages of the thread. `over`: the thread has ended; `why` null = without an error. */
export type StartFront = (
  settings: FrontSettings,
  take: (message: FromFront) => void,
  over: (why: string | null) => void,
) => FrontPort;

/**
 * Enough for a request body on every connection. A thread that needs more ends without harm to the agent, and another
 * one takes its place.
 */
const memory = { maxOldGenerationSizeMb: 96, maxYoungGenerationSizeMb: 8 };

/** A separate thread, so that no client takes time from the thread that keeps the lease and the server. */
export const startFrontThread: StartFront = (settings, take, over) => {
  let why: string | null = null;
  const thread = new Worker(new URL('front-thread.js', import.meta.url), {
    name: 'rest',
    workerData: settings,
    // The thread does not need the agent's environment, which can contain passwords.
    env: {},
    execArgv: [],
    resourceLimits: memory,
  });
  thread.on('message', take);
  thread.on('error', (error: Error) => (why = error.message));
  thread.on('exit', () => over(why));
  return { send: (message) => thread.postMessage(message), end: () => void thread.terminate() };
};

/** Why a thread ended unexpectedly. `code`: Node's error code if the server could not listen. */
export class FrontError extends Error {
  override readonly name = 'FrontError';
  readonly code: string | null;

  constructor(message: string, code: string | null = null) {
    super(message);
    this.code = code;
  }
}

export interface Front {
  /** The port on which it listens. */
  readonly port: number;
  readonly send: (message: ToFront) => void;
  /** Applies to all further connections. */
  readonly adopt: (tls: TlsOptions) => void;
  readonly close: () => Promise<void>;
}

export interface FrontWatch {
  /** What clients ask. */
  readonly take: (message: Asking) => void;
  /** The thread has ended, and with it all connections. Another one is started. */
  readonly lost: (error: FrontError) => void;
}

export type Asking = Exclude<FromFront, { kind: 'listening' | 'failed' }>;

const restartMs = 1_000;
/** Longer than clients are given to take their last answer. */
const closingMs = 3_000;

/** Starts the thread, and another one whenever it ends. Rejects with FrontError when the first cannot listen. */
export async function keepFront(
  start: StartFront,
  first: Omit<FrontSettings, 'thread'>,
  { take, lost }: FrontWatch,
): Promise<Front> {
  let settings: FrontSettings = { ...first, thread: 1 };
  const closing = new AbortController();
  const isClosing = (): boolean => closing.signal.aborted;
  let present = begin(start, settings, take);
  const port = await Promise.race([present.listening, present.ended]);
  if (typeof port !== 'number') throw port;
  settings = { ...settings, listen: { ...settings.listen, port } };

  const keep = async (): Promise<void> => {
    for (;;) {
      const error = await present.ended;
      if (isClosing()) return;
      lost(error);
      await pause(restartMs, undefined, { ref: false });
      if (isClosing()) return;
      settings = { ...settings, thread: settings.thread + 1 };
      present = begin(start, settings, take);
    }
  };
  void keep();
  return {
    port,
    send: (message) => present.send(message),
    adopt: (tls) => {
      settings = { ...settings, tls };
      present.send({ kind: 'tls', tls });
    },
    close: async () => {
      closing.abort();
      const { send, end, ended } = present;
      send({ kind: 'close' });
      const cut = setTimeout(end, closingMs);
      await ended;
      clearTimeout(cut);
    },
  };
}

interface Begun extends FrontPort {
  readonly listening: Promise<number>;
  readonly ended: Promise<FrontError>;
}

function begin(start: StartFront, settings: FrontSettings, take: FrontWatch['take']): Begun {
  const listening = promised<number>();
  const ended = promised<FrontError>();
  let failure: FrontError | null = null;
  const port = start(
    settings,
    (message) => {
      if (message.kind === 'listening') listening.resolve(message.port);
      else if (message.kind === 'failed') {
        failure = new FrontError(message.message, message.code);
        port.end();
      } else take(message);
    },
    (why) => ended.resolve(failure ?? new FrontError(why ?? 'the thread has exited')),
  );
  return { ...port, listening: listening.promise, ended: ended.promise };
}

function promised<T>(): { readonly promise: Promise<T>; readonly resolve: (value: T) => void } {
  let resolve: (value: T) => void = () => undefined;
  const promise = new Promise<T>((settle) => (resolve = settle));
  return { promise, resolve };
}
