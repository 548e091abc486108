// States of the output plugin. The standby loads a private copy of the library, so the installation is never touched.

import { chmod, copyFile, readdir, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { makeOwned, writeOwned } from '../../sandbox/base-backup.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { run } from '../../sandbox/run.ts';
import type { Pair } from './pair.ts';
import type { State } from './state.ts';

const library = 'pgoutput.so';

const privateFolder = ({ home }: PostgresServer): string => join(home, 'lib');

/** Links the other libraries, because the server finds those through `dynamic_library_path` too. */
async function usePrivateCopy({ standby }: Pair): Promise<void> {
  const installed = (await run(join(standby.binDir, 'pg_config'), ['--pkglibdir'])).trim();
  const folder = privateFolder(standby);
  await makeOwned(folder);
  for (const name of await readdir(installed))
    await (name === library ? copyFile : symlink)(join(installed, name), join(folder, name));
  await standby.alterSystem({ dynamic_library_path: folder });
}

/** The file is replaced rather than overwritten, because a process may have mapped it. */
const harms: Readonly<Record<string, (file: string) => Promise<void>>> = {
  intact: () => Promise.resolve(),
  removed: (file) => rm(file),
  damaged: (file) => rm(file).then(() => writeOwned(file, 'not a library'.repeat(100))),
  unreadable: (file) => chmod(file, 0),
  'not-a-plugin': (file) => rm(file).then(() => copyFile(join(file, '../plpgsql.so'), file)),
};

export const pluginStates: readonly State[] = Object.entries(harms).map(([name, harm]) => ({
  name: `plugin/${name}`,
  prepare: usePrivateCopy,
  apply: ({ standby }) => harm(join(privateFolder(standby), library)),
}));
