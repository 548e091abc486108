import { missingToManage } from '../sandbox/binaries.ts';
import { findNewestPostgres, findPostgres } from '../sandbox/locate.ts';
import { Sandbox } from '../sandbox/processes.ts';
import { playManaged } from './managed-play.ts';
import { playObserved } from './observed-play.ts';
import { createScreen } from './screen.ts';
import { summaryLines, type Summary } from './summary.ts';

export interface DemoOptions {
  readonly ha: Summary['ha'];
  readonly json: boolean;
  /** Leave the cluster running until Ctrl-C, and say how to look at it. */
  readonly keep: boolean;
  /** PostgreSQL's major version; undefined = the newest on this machine. */
  readonly major?: number;
  readonly rowsPerSecond: number;
  readonly output: NodeJS.WriteStream;
}

/** A slot declared in Consul, a consumer, and a primary that is killed in mid-stream: every acknowledged row still arrives. */
export async function runDemo(options: DemoOptions): Promise<Summary> {
  const screen = createScreen(options.output);
  const sandbox = await Sandbox.open({ progress: (line) => screen.say(line) });
  try {
    const { binDir, major } = await (options.major === undefined
      ? findNewestPostgres(sandbox.progress)
      : findPostgres(options.major, sandbox.progress));
    const missing = options.ha === 'manage' ? missingToManage(binDir) : [];
    if (missing.length > 0) throw new Error(`--ha manage needs ${missing.join(' and ')}, which ${binDir} lacks`);
    const play = options.ha === 'manage' ? playManaged : playObserved;
    const summary = await play(sandbox, { ...options, major }, screen);
    screen.clear();
    for (const line of summaryLines(summary)) screen.say(line);
    if (options.json) options.output.write(`${JSON.stringify(summary)}\n`);
    return summary;
  } finally {
    screen.clear();
    await sandbox.close();
  }
}
