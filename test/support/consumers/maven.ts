import { cached } from '../../sandbox/cache.ts';
import { run } from '../../sandbox/run.ts';
import { resolveCommand } from '../../sandbox/server-user.ts';

/** The cached folder with the dependencies of a pom.xml. Change `cacheName` whenever they change. */
export async function jarsOf(pom: string, cacheName: string): Promise<string> {
  for (const command of ['mvn', 'javac'])
    if (resolveCommand(command) === undefined)
      throw new Error(`no ${command} on the PATH: apt-get install maven default-jdk-headless`);
  return cached(cacheName, async (draft) => {
    const args = ['--quiet', '--batch-mode', `--file=${pom}`, 'dependency:copy-dependencies'];
    await run('mvn', [...args, `-DoutputDirectory=${draft}`, '-DincludeScope=runtime'], { timeoutMs: 300_000 });
  });
}
