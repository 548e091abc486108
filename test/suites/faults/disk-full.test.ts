import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, test } from 'vitest';
import type { Writer } from '../../demo/writer.ts';
import { useCluster } from '../../support/cluster.ts';
import type { Fault } from '../../support/faults/faults.ts';
import { phaseNamed } from '../../support/faults/phases.ts';
import { play } from '../../support/faults/round.ts';
import { forFaults, startLoad } from '../../support/faults/under-load.ts';

const run = promisify(execFile);

/** A disk that can be filled needs a file system of its own, which only root may mount (and not in every container). */
const mountIsAllowed = await run('unshare', ['--mount', 'true']).then(
  () => process.geteuid?.() === 0,
  () => false,
);
if (!mountIsAllowed) console.warn('NOT TESTED: full disks (no right to mount a file system)');

const diskFull: Fault = {
  name: 'disk full',
  lastsMs: 20_000,
  exclusive: 'local',
  begin: async (cluster, victim) => {
    const filler = join(cluster.member(victim).server.home, 'filler');
    // as much as there is, and no more
    await run('dd', ['if=/dev/zero', `of=${filler}`, 'bs=64k']).catch(() => undefined);
    await run('dd', ['if=/dev/zero', `of=${filler}.rest`, 'bs=512']).catch(() => undefined);
    return async () => {
      for (const file of [filler, `${filler}.rest`]) await rm(file, { force: true });
    };
  },
};

describe.runIf(mountIsAllowed)('full disks', () => {
  const cluster = useCluster(forFaults());
  let writer: Writer;
  const homes = (): readonly string[] => [...cluster().members.values()].map(({ server }) => server.home);

  beforeAll(async () => {
    for (const home of homes()) await mountOver(home);
    await cluster().startAgents();
    writer = await startLoad(cluster());
  });
  afterAll(async () => {
    // a server that still runs there keeps its disk until it is gone
    for (const home of homes()) await run('umount', ['-l', home]);
  });

  test.for(['leading', 'copy', 'copy, of its source', 'promotion', 'rewind', 'switchover, of the candidate'])(
    'during %s',
    async (phase, { task }) => {
      await play(cluster(), writer, { phase: phaseNamed(phase), fault: diskFull }, task);
    },
  );
});

/** A small disk in the place of the folder, with what is in it. It must hold the WAL of all rounds, including each promotion's skip. */
async function mountOver(folder: string): Promise<void> {
  const aside = `${folder}-aside`;
  await run('cp', ['-a', folder, aside]);
  await run('mount', ['-t', 'tmpfs', '-o', 'size=800m', 'slotkeeper-test', folder]);
  await run('cp', ['-a', `${aside}/.`, folder]);
  await rm(aside, { recursive: true });
}
