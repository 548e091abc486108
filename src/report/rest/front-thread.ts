// The thread that talks to the clients of the REST interface: see `front.ts`.

import { parentPort, workerData } from 'node:worker_threads';
import { openFront } from './front.ts';
import type { FrontSettings } from './question.ts';

if (parentPort !== null) openFront(parentPort, workerData as FrontSettings);
// This thread's heap is separate, and V8 would let garbage accumulate in it for hours.
setInterval(() => globalThis.gc?.(), 300_000).unref();
