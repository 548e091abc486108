// Loaded first in each test process, which then finds its modules stripped of types and compiled.

import { enableCompileCache, flushCompileCache } from 'node:module';
import { setInterval } from 'node:timers';

enableCompileCache('node_modules/.cache/compiled');
// vitest ends its processes with a signal, and Node.js writes the cache only when it exits.
setInterval(flushCompileCache, 2_000).unref();
