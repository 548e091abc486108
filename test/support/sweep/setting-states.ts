// States from pg_settings: one setting at a low or a high value, on one member.

import { join } from 'node:path';
import { describeError } from '../../../src/base/errors.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { tailOf } from '../../sandbox/processes.ts';
import { lastError } from './failover.ts';
import { sides } from './pair.ts';
import { hashOf } from './spread.ts';
import { Refused, type Side, type State } from './state.ts';

interface Row {
  readonly name: string;
  readonly setting: string;
  readonly vartype: 'bool' | 'enum' | 'integer' | 'real' | 'string';
  readonly context: string;
  readonly category: string;
  readonly min_val: string;
  readonly max_val: string;
  readonly enumvals: readonly string[];
}

const inventory = `select name, setting, vartype, context, category, min_val, max_val, enumvals from pg_settings
  where category ~ '^(Write-Ahead Log|Replication|Resource Usage|Connections)|Library Preloading'
    or name = 'max_locks_per_transaction' order by name`;

const leftOut = [
  // Another port could be that of another test.
  /^port$/,
  // A killed server would leave its segments in the system.
  /^dynamic_shared_memory_type$/,
  // They take effect only with a feature that the pair does not use.
  /^(ssl_|krb_|gss_|bonjour_|oauth_)/,
];

/** A standby's recovery compares these with the primary's values. */
const inControlFile = /^(max_(connections|worker_processes|prepared_transactions|locks_per_transaction)|wal_level)$/;

/** A string has no range. It is emptied, or names something that does not exist, except where that is not valid syntax. */
const strings: Readonly<Record<string, readonly string[]>> = {
  listen_addresses: [''],
  primary_conninfo: [''],
  recovery_target: ['immediate'],
  recovery_target_lsn: ['0/1', 'FF/0'],
  recovery_target_time: ['2000-01-01 00:00:00+00', '2999-01-01 00:00:00+00'],
  recovery_target_timeline: ['current', '9'],
  recovery_target_xid: ['3'],
  synchronous_standby_names: ['*', 'missing'],
};

function valuesOf({ name, setting, vartype, context, category, min_val, max_val, enumvals }: Row): readonly string[] {
  switch (vartype) {
    case 'bool':
      return ['off', 'on'];
    case 'enum':
      return enumvals.filter((value) => value !== setting).filter((_, at, all) => at === 0 || at === all.length - 1);
    case 'string':
      return strings[name] ?? ['', 'missing'];
    case 'real':
      return [min_val, max_val];
    case 'integer': {
      // 0 and -1 mostly mean "no limit", so the low value is the lowest limit. In replication, 0 often turns something off.
      const low = Math.max(Number(min_val), 1);
      const zero = category.startsWith('Replication') && Number(min_val) <= 0 ? ['0'] : [];
      // Settings that need a restart allocate memory, and their maximum would exhaust the machine.
      const high = context === 'postmaster' ? Math.max(4 * Number(setting), 64) : Infinity;
      return [...zero, String(low), String(Math.min(high, Number(max_val)))];
    }
  }
}

export async function settingStates(standby: PostgresServer): Promise<readonly State[]> {
  const rows = (await standby.query<Row>(inventory)).filter(({ name }) => !leftOut.some((each) => each.test(name)));
  return rows.flatMap((row) =>
    valuesOf(row)
      .filter((value) => value !== row.setting)
      .flatMap((value) =>
        sidesOf(row, value).map((side): State => ({
          name: `${groupOf(row)}/${side}/${row.name}=${value}`,
          isCentral: row.name === 'max_slot_wal_keep_size' && value === '1',
          apply: (pair) => change(pair[side], row, value),
        })),
      ),
  );
}

/** Resources, connections and the numbers that tune the WAL are a group of their own, of which a sweep takes a sample. */
function groupOf({ name, category, vartype }: Row): string {
  const isNumber = vartype === 'integer' || vartype === 'real';
  const tunes = /^(Resource|Connections)/.test(category) || (isNumber && category.startsWith('Write-Ahead Log'));
  return tunes && !inControlFile.test(name) ? 'tuning' : 'setting';
}

/** Each setting is tried where it acts. One that acts on both members gets one of them, unless it concerns replication. */
function sidesOf({ name, category }: Row, value: string): readonly Side[] {
  if (/Standby Servers|Recovery/.test(category)) return ['standby'];
  if (/Sending Servers|Primary Server/.test(category) || inControlFile.test(name)) return sides;
  return [sides[hashOf(`${name}=${value}`) % 2]!];
}

async function change(server: PostgresServer, { name, context }: Row, value: string): Promise<void> {
  await server.alterSystem({ [name]: value }).catch((error: unknown) => {
    throw new Refused(describeError(error));
  });
  if (context !== 'postmaster') return;
  await server.stop();
  await server.launch();
  await server.untilReady(15_000).catch(async () => {
    // A server that runs without admitting anybody is a state like any other.
    if ((await server.postmasterPid()) !== undefined) return;
    // Some checks of settings fail before the server has a log.
    throw new Refused((await lastError(server)) ?? (await tailOf(join(server.home, 'stderr.log'), 1)));
  });
}
