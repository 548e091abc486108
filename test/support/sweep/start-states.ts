// States that come from how the standby was started, which `pg_settings` alone does not generate.

import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import type { State } from './state.ts';

/** Above an idle consumer's backlog, and below that backlog with a WAL skip. */
const slotLimit = { max_slot_wal_keep_size: '64MB' };

async function restart(server: PostgresServer, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<void> {
  await server.stop();
  await server.launch(args, env);
  await server.untilReady();
}

export const startStates: readonly State[] = [
  { name: 'start/no-path', apply: ({ standby }) => restart(standby, [], { PATH: undefined }) },
  {
    name: 'start/no-path-and-no-program',
    apply: async ({ standby }) => {
      await standby.alterSystem({ recovery_end_command: 'missing' });
      await restart(standby, [], { PATH: undefined });
    },
  },
  {
    name: 'start/keep-size-as-option',
    isCentral: true,
    apply: async ({ standby }) => {
      await standby.alterSystem(slotLimit);
      await restart(standby, ['-c', 'wal_keep_size=0']);
    },
  },
  {
    name: 'start/reload-blocked',
    isCentral: true,
    apply: async ({ standby }) => {
      await standby.alterSystem(slotLimit);
      await restart(standby, []);
      await appendFile(join(standby.dataDir, 'postgresql.conf'), 'misspelled = 1\n');
    },
  },
];
