import type { AccessOptions } from '../../config/cluster-access.ts';
import { serverOf, type WhichServer } from '../members/chosen-member.ts';
import { withCluster } from '../cluster.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal/terminal.ts';

/** `slotkeeper dsn`: the address of a server of the cluster, in the form for libpq and psql. */
export function dsn(options: AccessOptions & WhichServer, terminal: Terminal): Promise<ExitCode> {
  return withCluster(options, terminal, ({ keys }) => {
    const { address } = serverOf(keys, options);
    terminal.out(`host=${address.host} port=${address.port}`);
    return exitCodes.ok;
  });
}
