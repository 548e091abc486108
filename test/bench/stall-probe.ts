import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { SandboxAgent } from '../sandbox/cluster.ts';
import { eventually } from '../support/eventually.ts';

export interface StallProbe {
  /** Start the agent with this instead of its `bin.js`. */
  readonly program: string;
  /** Resolves to the longest delay of the agent's event loop, in milliseconds. The probe costs CPU time only meanwhile. */
  readonly measure: (agent: SandboxAgent) => Promise<number>;
}

const resolutionMs = 5;

/** Wraps any build of the agent. The probe starts at SIGURG, which the agent does not use. */
export async function stallProbe(folder: string, agentProgram: string, forMs: number): Promise<StallProbe> {
  const program = join(folder, 'probe.mjs');
  const result = join(folder, 'stall');
  await writeFile(
    program,
    `import { writeFileSync } from 'node:fs';
import { monitorEventLoopDelay } from 'node:perf_hooks';
process.on('SIGURG', () => {
  const delays = monitorEventLoopDelay({ resolution: ${resolutionMs} });
  delays.enable();
  setTimeout(() => writeFileSync(${JSON.stringify(result)}, String(delays.max / 1e6)), ${forMs});
});
await import(${JSON.stringify(pathToFileURL(agentProgram).href)});
`,
  );
  const read = (): Promise<number> => readFile(result, 'utf8').then(Number, () => 0);
  return {
    program,
    measure: async (agent) => {
      process.kill(agent.process().pid, 'SIGURG');
      await eventually(async () => (await read()) > 0, {
        what: 'the event loop to respond',
        timeoutMs: forMs + 30_000,
      });
      return read();
    },
  };
}
