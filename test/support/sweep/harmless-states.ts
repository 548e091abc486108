// States that a DBA brings about on purpose, and that endanger neither a slot nor a failover.

import { join } from 'node:path';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { run } from '../../sandbox/run.ts';
import { eventually } from '../eventually.ts';
import { hbaLines, type Pair, sides, writeHba } from './pair.ts';
import type { State } from './state.ts';
import { database } from './traffic.ts';

type Work = (pair: Pair) => Promise<void>;

/** Shorter than the 30 s after which stalled replay is a fault. */
const lateSeconds = 20;
const batchSeconds = 40;

/** Each row has settings that are often made together. */
const defaults: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  serializable: { default_transaction_isolation: 'serializable', default_transaction_deferrable: 'on' },
  'repeatable-read': { default_transaction_isolation: 'repeatable read' },
  'read-only': { default_transaction_read_only: 'on' },
  timeouts: { statement_timeout: '1', lock_timeout: '1', idle_in_transaction_session_timeout: '1' },
  'search-path': { search_path: 'nowhere', row_security: 'off' },
  formats: { datestyle: 'German', intervalstyle: 'sql_standard', timezone: 'Asia/Kathmandu', bytea_output: 'escape' },
  'old-syntax': { standard_conforming_strings: 'off', array_nulls: 'off', transform_null_equals: 'on' },
  client: { client_encoding: 'LATIN1', client_min_messages: 'debug1', quote_all_identifiers: 'on' },
};

async function inOrder(server: PostgresServer, ...statements: readonly string[]): Promise<void> {
  for (const statement of statements) await server.query(statement, [], database);
}

/** Defaults and login triggers apply to new sessions. */
async function reconnectAgents(pair: Pair): Promise<void> {
  await pair.standby.untilReplayed(pair.primary);
  for (const side of sides)
    await pair[side].query(`select pg_terminate_backend(pid) from pg_stat_activity where usename = 'keeper'`);
}

/** The sweep's own role and the consumer keep the present values. */
function setDefaults(target: string, settings: Readonly<Record<string, string>>): Work {
  return async (pair) => {
    for (const [setting, value] of Object.entries(settings)) {
      const kept = ['postgres', 'cdc'].map((role) => `alter role ${role} set ${setting} from current`);
      await inOrder(pair.primary, ...kept, `alter ${target} set ${setting} = '${value}'`);
    }
    await reconnectAgents(pair);
  };
}

/** The function runs in every database that the agent uses. */
function eventTrigger(event: string, body: string): Work {
  const statements = `
    create table audit (who name);
    create function audited() returns event_trigger language plpgsql security definer as $$ begin ${body} end $$;
    create event trigger audited on ${event} execute function audited()`;
  return async (pair) => {
    for (const name of ['postgres', database]) await pair.primary.query(statements, [], name);
    await reconnectAgents(pair);
  };
}

const pauseReplay: Work = ({ standby }) =>
  inOrder(standby, 'select pg_wal_replay_pause()', `select pg_sleep(${lateSeconds})`, 'select pg_wal_replay_resume()');

/** Replay waits for the report's lock. */
const reportMeetsMigration: Work = ({ primary, standby }) =>
  standby.withClient(async (report) => {
    await report.query('begin; select count(*) from notes');
    await inOrder(primary, 'alter table notes add seen date');
    await report.query(`select pg_sleep(${lateSeconds}); commit`);
  }, database);

/** Repeats the statements, each time in a transaction of their own. */
function batch(statements: string): Work {
  return ({ primary }) =>
    inOrder(
      primary,
      `do $$ declare ends timestamptz := clock_timestamp() + interval '${batchSeconds} s'; begin
         while clock_timestamp() < ends loop ${statements}; commit; perform pg_sleep(0.02); end loop;
       end $$`,
    );
}

const commitEachRow = batch('insert into notes values (0)');

const ofEveryMajor: Readonly<Record<string, Work>> = {
  ...Object.fromEntries(
    Object.entries(defaults).flatMap(([name, settings]) => [
      [`database/${name}`, setDefaults(`database ${database}`, settings)],
      [`role/${name}`, setDefaults('role keeper', settings)],
    ]),
  ),
  'trigger/ddl-audited': eventTrigger('ddl_command_end', 'insert into public.audit values (session_user);'),
  'trigger/ddl-forbidden': eventTrigger('ddl_command_start', `raise 'the schema is frozen';`),
  'replay/paused': pauseReplay,
  'replay/report': reportMeetsMigration,
  'batch/commit-each-row': commitEachRow,
  'batch/temporary-tables': batch('create temporary table work (id integer) on commit drop'),
  'batch/bulk-load': ({ primary }) =>
    inOrder(primary, `create table bulk as select repeat('x', 900) from generate_series(1, 100000)`, 'drop table bulk'),
  'batch/long-transaction': ({ primary }) =>
    inOrder(primary, `insert into notes values (0); select pg_sleep(${batchSeconds})`),
  'batch/maintenance': ({ primary }) => inOrder(primary, 'vacuum full', 'vacuum freeze', `reindex system ${database}`),
};

const since17: Readonly<Record<string, Work>> = {
  'trigger/login-audited': eventTrigger(
    'login',
    'if not pg_is_in_recovery() then insert into public.audit values (session_user); end if;',
  ),
  'trigger/login-refused': eventTrigger('login', `if session_user = 'keeper' then raise 'not now'; end if;`),
  'role/transaction-timeout': setDefaults('role keeper', { transaction_timeout: '1', idle_session_timeout: '1' }),
};

const withNativeSlot: Readonly<Record<string, Work>> = {
  steady: () => Promise.resolve(),
  'replay-paused': pauseReplay,
  report: reportMeetsMigration,
  batch: commitEachRow,
};

/** As a subscription with the option `failover` does. */
async function askForSynchronization({ primary }: Pair): Promise<void> {
  await writeHba(primary, [...Object.values(hbaLines), 'host all replicator 127.0.0.1/32 trust']);
  await primary.query('select pg_reload_conf()');
  const conninfo = `host=${primary.host} port=${primary.port} user=postgres dbname=${database} replication=database`;
  await run(join(primary.binDir, 'psql'), ['-X', conninfo, '-c', 'ALTER_REPLICATION_SLOT orders (FAILOVER true)']);
}

function nativeState([name, work]: readonly [string, Work]): State {
  return {
    name: `harmless/native/${name}`,
    isHarmless: true,
    needsMovingConsumer: true,
    prepare: askForSynchronization,
    settle: async ({ standby }) => {
      const isSynchronized = async (): Promise<boolean> =>
        (await standby.query('select from pg_replication_slots where synced and not temporary')).length > 0;
      await eventually(isSynchronized, { what: 'a synchronized copy', timeoutMs: 120_000, intervalMs: 500 });
    },
    apply: work,
  };
}

export function harmlessStates(major: number): readonly State[] {
  const plain = Object.entries({ ...ofEveryMajor, ...(major >= 17 ? since17 : {}) });
  return [
    ...plain.map(([name, apply]): State => ({ name: `harmless/${name}`, isHarmless: true, apply })),
    ...(major >= 17 ? Object.entries(withNativeSlot).map(nativeState) : []),
  ];
}
