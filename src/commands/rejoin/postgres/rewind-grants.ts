// pg_rewind would report a missing grant only after the server has been stopped and has written WAL of its own in a crash recovery.

import * as z from 'zod';
import { inProse, serverIdentifier, sql } from '../../../base/command.ts';
import { oneRow, type Statement } from '../../../postgres/connection/statement.ts';
import type { Host } from '../../host/host-command.ts';
import { onPrimary, type Primary } from './primary.ts';

/** The functions that the manual of pg_rewind lists. */
const needed = [
  'pg_ls_dir(text, boolean, boolean)',
  'pg_stat_file(text, boolean)',
  'pg_read_binary_file(text)',
  'pg_read_binary_file(text, bigint, bigint, boolean)',
];

interface MissingGrants {
  /** As `quote_ident` gives it. */
  readonly role: string;
  readonly functions: readonly string[];
}

/** Throws, with the statement that fixes it, unless the agent's role may run pg_rewind against the primary. */
export async function expectRewindGrants(host: Host, primary: Primary): Promise<void> {
  const { role, functions } = await onPrimary(host, primary.address, (connection) =>
    connection.run(missingGrants(), host.stop),
  );
  if (functions.length === 0) return;
  const grant = `GRANT EXECUTE ON FUNCTION ${functions.join(', ')} ${sql`TO ${serverIdentifier(role)};`.text}`;
  const place = `on ${primary.name} in database ${inProse(host.work.settings.address.database)}`;
  throw new Error(
    `${host.config.name} has diverged, and the agent's role lacks privileges for pg_rewind; nothing was changed. ` +
      `Run \`${grant}\` ${place} as a superuser, or run slotkeeper rejoin --rebuild`,
  );
}

function missingGrants(): Statement<MissingGrants> {
  return {
    verb: 'check the privileges for pg_rewind',
    text: `
SELECT pg_catalog.quote_ident(current_user) AS role, ARRAY(
  SELECT name FROM pg_catalog.unnest($1::text[]) AS name
  WHERE NOT pg_catalog.has_function_privilege('pg_catalog.' || name, 'EXECUTE')) AS functions`,
    values: [`{${needed.map((name) => `"${name}"`).join(',')}}`],
    read: oneRow(z.object({ role: z.string(), functions: z.array(z.string()) })),
  };
}
