import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../sandbox/cache.ts';
import { run } from '../../sandbox/run.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The agent's program as it was at a commit, built with the packages of that time. It is kept in the cache. */
export async function agentOf(commit: string): Promise<string> {
  const id = (await run('git', ['rev-parse', '--verify', `${commit}^{commit}`], { cwd: root })).trim();
  const folder = await cached(`agent-${id.slice(0, 12)}`, async (draft) => {
    const archive = join(draft, 'source.tar');
    await run('git', ['archive', '--output', archive, id], { cwd: root });
    await run('tar', ['-xf', archive, '-C', draft]);
    await rm(archive);
    await run(process.execPath, ['scripts/bootstrap.js', 'build'], {
      cwd: draft,
      timeoutMs: 540_000,
    });
  });
  return join(folder, 'dist', 'bin.js');
}
