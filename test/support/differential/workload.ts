import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { Random } from '../../sim/random.ts';

/** Low, so that a transaction of a few thousand rows is spilled to disk by the decoder. */
export const decodingSettings = { logical_decoding_work_mem: '64kB', max_prepared_transactions: 20 };

const catalogs = ['pg_class', 'pg_type', 'pg_enum', 'pg_index', 'pg_publication_rel', 'pg_namespace', 'pg_database'];
const columnTypes = [
  ['text', `'some text'`],
  ['numeric', '12.50'],
  ['int[]', `'{1,2}'`],
  ['jsonb', `'{"a": 1}'`],
  ['mood', `'calm'`],
] as const;

/** Seeded changes that depend on everything that decoding needs. A seed determines the statements and their order. */
export class Workload {
  readonly random: Random;
  readonly #database: string;
  readonly #tables = ['first'];
  readonly #prepared: string[] = [];
  #serial = 0;

  constructor(seed: number, database: string) {
    this.random = new Random(seed);
    this.#database = database;
  }

  async createSchema(server: PostgresServer): Promise<void> {
    await server.query(`create database ${this.#database}`);
    await this.#run(server, [
      `create type mood as enum ('calm'); ${createTable('first')}; ${createTable('pending')}`,
      'create publication everything for all tables',
    ]);
  }

  /** Every kind of change once, in random order, and then a rewrite of the catalog that the DDL has changed. */
  async round(server: PostgresServer): Promise<void> {
    const kinds = Object.values(this.#kinds)
      .map((kind) => ({ kind, rank: this.random.next() }))
      .sort((a, b) => a.rank - b.rank);
    const rewrite = this.random.pick([
      'vacuum full pg_attribute',
      'cluster pg_attribute using pg_attribute_relid_attnum_index',
    ]);
    await this.#run(server, [...kinds.flatMap(({ kind }) => kind(this.random.pick(this.#tables))), rewrite]);
  }

  /** Ends the prepared transactions, which would block the creation of a slot. */
  async finishPrepared(server: PostgresServer): Promise<void> {
    await this.#run(server, this.#finish());
  }

  readonly #kinds: Readonly<Record<string, (table: string) => readonly string[]>> = {
    rows: (table) => [
      insert(table, this.random.int(3, 20)),
      `update ${table} set n = n + 1 where id > (select max(id) - 3 from ${table})`,
      `delete from ${table} where id = (select min(id) from ${table})`,
    ],
    addColumn: (table) => {
      const [type, value] = this.random.pick(columnTypes);
      const name = this.#name('c');
      return [
        `${insert(table)}; alter table ${table} add ${name} ${type}; insert into ${table} (${name}) values (${value})`,
      ];
    },
    renameAndDropColumn: (table) => {
      const name = this.#name('c');
      const changes = [`add ${name} int default 7`, `rename ${name} to ${name}_new`, `drop ${name}_new`];
      return [changes.map((change) => `alter table ${table} ${change}; ${insert(table)}`).join('; ')];
    },
    newTable: () => {
      const name = this.#name('t');
      this.#tables.push(name);
      return [`${createTable(name)}; ${insert(name, 2)}`];
    },
    droppedTable: () => {
      const name = this.#name('t');
      return [`create table ${name} as select 1 as a, 'calm'::mood as b`, `drop table ${name}`];
    },
    tableRewrite: (table) => [
      this.random.pick([
        `alter table ${table} alter n type numeric using n + 1`,
        `vacuum full ${table}`,
        `truncate ${table}`,
      ]),
      insert(table),
    ],
    toast: (table) => [
      `alter table ${table} replica identity ${this.random.pick(['full', 'default'])}`,
      `insert into ${table} (body) select string_agg(md5(g::text), '') from generate_series(1, ${this.random.int(300, 900)}) g`,
      `update ${table} set n = 0 where id = (select max(id) from ${table})`,
    ],
    // More than the 64 that a record of running transactions can list.
    subtransactions: (table) => {
      const parts = Array.from({ length: this.random.int(90, 120) }, (_, index) => {
        const ddl = index % 40 === 0 ? `alter table ${table} add ${this.#name('c')} int default 1;` : '';
        return `savepoint s; ${ddl} ${insert(table)}; ${this.random.chance(0.2) ? 'rollback to s' : 'release s'}`;
      });
      return [`begin; ${parts.join('; ')}; commit`];
    },
    huge: (table) => [insert(table, this.random.int(1_500, 3_000))],
    aborted: (table) => [`begin; alter table ${table} add never int; ${insert(table, 600)}; rollback`],
    message: () => [`select pg_logical_emit_message(true, 'test', '${this.#name('m')}')`],
    // One stays open into the next round, so that slots restart in the middle of a transaction.
    prepared: () => {
      const older = this.#finish();
      const name = this.#name('p');
      this.#prepared.push(name);
      return [`begin; ${insert('pending', 3)}; prepare transaction '${name}'`, ...older];
    },
    catalogRewrite: () => [`vacuum full ${this.random.pick(catalogs)}`],
    nestedCatalogRewrite: () => [
      `begin; savepoint s; cluster pg_index using pg_index_indexrelid_index; ${this.random.pick(['commit', 'rollback'])}`,
    ],
    catalogVacuum: () => ['vacuum pg_class, pg_attribute, pg_type'],
    checkpoint: () => [...(this.random.chance(0.3) ? ['select pg_switch_wal()'] : []), 'checkpoint'],
  };

  #finish(): readonly string[] {
    return this.#prepared
      .splice(0)
      .map((name) => `${this.random.chance(0.8) ? 'commit' : 'rollback'} prepared '${name}'`);
  }

  #name(prefix: string): string {
    this.#serial += 1;
    return `${prefix}${this.#serial}`;
  }

  async #run(server: PostgresServer, statements: readonly string[]): Promise<void> {
    await server.withClient(async (client) => {
      for (const statement of statements) await client.query(statement);
    }, this.#database);
  }
}

function createTable(name: string): string {
  return `create table ${name} (id serial primary key, n int, body text)`;
}

function insert(table: string, rows = 1): string {
  return `insert into ${table} (n, body) select g, 'row ' || g from generate_series(1, ${rows}) g`;
}
