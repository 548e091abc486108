// The program runs from one bundle, which scripts/bundle.js makes of main.ts. Finding, reading and compiling a thousand modules
// would cost more time and memory than anything that a command does.

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';

const bundleUrl = new URL('program.bundle', import.meta.url);
const cacheUrl = new URL('program.cache', import.meta.url);

export interface Bundle {
  /** Whether V8 has accepted the code cache. It does so only with the version and the flags that made the cache. */
  readonly isCached: boolean;
  /** Runs the command of `process.argv`. */
  readonly run: () => Promise<void>;
  /** Loads the agent's code without running it. */
  readonly loadAgent: () => Promise<void>;
  /** Loads the most common commands without running one, and saves what was compiled for them. */
  readonly saveCache: () => Promise<void>;
}

interface Exports {
  readonly main: () => Promise<void>;
  readonly loadAgent: () => Promise<void>;
  readonly warmUp: () => Promise<void>;
}

type Wrapper = (require: NodeJS.Require, bundleUrl: string) => Exports;

export function loadBundle(): Bundle {
  const bytes = readFileSync(bundleUrl);
  // V8 compares only the length of the source. So the cache begins with the bundle's first line, which has a hash of the rest.
  const mark = Buffer.from(bytes.subarray(0, bytes.indexOf('\n') + 1));
  const cachedData = cacheWith(mark);
  const script = new Script(bytes.toString('latin1'), {
    filename: fileURLToPath(bundleUrl),
    ...(cachedData === null ? {} : { cachedData }),
  });
  const { main, loadAgent, warmUp } = (script.runInThisContext() as Wrapper)(createRequire(bundleUrl), bundleUrl.href);
  return {
    isCached: script.cachedDataRejected === false,
    run: main,
    loadAgent,
    saveCache: async () => {
      await warmUp();
      const unfinished = `${fileURLToPath(cacheUrl)}.${process.pid}`;
      writeFileSync(unfinished, Buffer.concat([mark, script.createCachedData()]));
      renameSync(unfinished, cacheUrl);
    },
  };
}

/** Null = there is no cache of this bundle, so it is compiled. */
function cacheWith(mark: Buffer): Buffer | null {
  try {
    const bytes = readFileSync(cacheUrl);
    return bytes.subarray(0, mark.length).equals(mark) ? bytes.subarray(mark.length) : null;
  } catch {
    return null;
  }
}
