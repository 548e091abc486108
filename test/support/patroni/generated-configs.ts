// Patroni configurations with the values and layouts that people and templates write. Forms that docs/differences-from-patroni.md lists
// as meaning something else are not generated.

import * as fc from 'fast-check';

export interface GeneratedConfig {
  readonly text: string;
  readonly env: Readonly<Record<string, string>>;
  /** A setting with a doubtful value, which slotkeeper may refuse by name; null = all values are ordinary. */
  readonly doubtful: string | null;
}

/** A value as YAML text, a section, or a list. */
type Node = string | Section | readonly string[];
interface Section {
  readonly [key: string]: Node;
}

const oneOf = (...values: readonly Node[]): fc.Arbitrary<Node> => fc.constantFrom(...values);
const words = (list: string): fc.Arbitrary<string> => fc.constantFrom(...list.split(' '));

/** All of `required`, and some of `optional`. */
function section(
  optional: Readonly<Record<string, fc.Arbitrary<Node>>>,
  required: Readonly<Record<string, fc.Arbitrary<Node>>> = {},
): fc.Arbitrary<Section> {
  const sometimes = Object.entries(optional).map(([key, value]) => [key, fc.option(value, { freq: 2 })] as const);
  return fc
    .record<Record<string, Node | null>>({ ...Object.fromEntries(sometimes), ...required })
    .map((all) =>
      Object.fromEntries(Object.entries(all).filter((entry): entry is [string, Node] => entry[1] !== null)),
    );
}

const plainSwitch = words('true false True False TRUE yes no Yes NO on off On OFF 1 0');
const anySwitch = fc.oneof(plainSwitch, words(`"on" 'off' "true" "False" 'yes' "0" "1"`));

/** Decimal, quoted, with separators, octal, hexadecimal or sexagesimal. */
function integer(min: number, max: number): fc.Arbitrary<string> {
  return fc.integer({ min, max }).chain((value) => {
    const digits = String(value);
    const others = [`0${value.toString(8)}`, `0x${value.toString(16)}`, `+${digits}`, `${digits}.0`];
    const minutes = value >= 60 ? [`${Math.floor(value / 60)}:${value % 60}`] : [];
    const grouped = digits.replaceAll(/\B(?=(?:\d{3})+$)/g, '_');
    return fc.constantFrom(digits, `"${digits}"`, `'${digits}'`, grouped, ...(value > 0 ? others : []), ...minutes);
  });
}

const secret = oneOf(
  ...['s3cret', '12345', '"0123"', "'it''s'", '"a\\"b\\\\c"', 'a#b', 'pa ss', '"a: b"', 'p@ss:w/rd', 'größe', '1e3'],
  ...['"\\u00e9\\t"', '!!str 007', "'yes'", 'y', '$ecret', '"%x"'],
);
const command = oneOf(
  ...['/bin/hook', '/bin/hook --role  now', `'/bin/hook "a b" c'`, `"sh -c 'echo \\"$1\\"; exit 0'"`],
  ...[String.raw`/opt/my\ hook a\"b`, `'hook "" x'`, String.raw`'hook "c\\d" "e\f"'`, 'hook a#b'],
);
const rules = oneOf(
  ['host all all 0.0.0.0/0 md5'],
  ['local all all peer', `'host "my db" all ::1/128 trust'`, 'hostssl  replication  rep  10.0.0.0/8  scram-sha-256'],
);

const parameters = {
  work_mem: words(`4MB "8MB" 4096 1_024 '64kB'`),
  fsync: anySwitch,
  synchronous_commit: words('on off "on" local remote_apply'),
  archive_mode: words('on "on" off always'),
  checkpoint_completion_target: words('0.9 .5 "0.7" 0.50 5.0e-1'),
  unix_socket_permissions: words(`0777 "0770" '0700' 511`),
  log_min_duration_statement: words('-1 0 250ms "1s" 1:30'),
  log_line_prefix: oneOf(`'%m [%p] '`, '"%t: "', "''"),
  archive_command: oneOf(`'test ! -f /a/%f && cp %p /a/%f'`, '/bin/true', '"true"'),
  TimeZone: words('UTC Europe/Oslo "+02"'),
  'pg_stat_statements.max': integer(100, 20_000),
  max_connections: integer(25, 2_000),
  max_wal_senders: integer(3, 40),
  max_replication_slots: integer(4, 40),
  max_worker_processes: integer(2, 64),
  max_prepared_transactions: integer(0, 100),
  max_locks_per_transaction: integer(32, 1_024),
  wal_keep_size: words('16MB 1GB 512 "2048MB"'),
  wal_keep_segments: integer(1, 200),
  wal_level: words('replica logical hot_standby'),
  wal_log_hints: anySwitch,
  track_commit_timestamp: anySwitch,
  hot_standby: words('on "on" true'),
  port: words('5999'),
};

const serverRules = {
  parameters: section(parameters),
  pg_hba: rules,
  use_pg_rewind: plainSwitch,
  remove_data_directory_on_rewind_failure: plainSwitch,
  remove_data_directory_on_diverged_timelines: plainSwitch,
  callbacks: section({ on_start: command, on_stop: command, on_role_change: command }),
  pre_promote: command,
};

const slot = fc.oneof(
  oneOf('', '~', {}, { type: 'physical' }),
  section({ type: words('logical') }, { database: words('shop "no" app_1'), plugin: words('pgoutput wal2json') }),
);
const slots = section({ orders: slot, audit_1: slot });

const cluster = section(
  {
    ttl: integer(1, 200),
    loop_wait: integer(0, 70),
    retry_timeout: integer(1, 70),
    pause: anySwitch,
    synchronous_mode: fc.oneof(anySwitch, words('quorum Quorum')),
    synchronous_mode_strict: anySwitch,
    synchronous_node_count: integer(1, 5),
    failsafe_mode: anySwitch,
    check_timeline: anySwitch,
    maximum_lag_on_failover: integer(0, 50_000_000),
    maximum_lag_on_syncnode: fc.oneof(words('-1'), integer(0, 50_000_000)),
    primary_start_timeout: integer(0, 900),
    master_start_timeout: integer(0, 900),
    primary_stop_timeout: integer(0, 90),
    master_stop_timeout: integer(0, 90),
    member_slots_ttl: fc.oneof(integer(0, 4_000), words('30min 1h "90s" 1d 1500ms 1.5h')),
    standby_cluster: oneOf('', {}, { host: '""' }, { host: 'far', port: '5432' }, { restore_command: '/bin/fetch' }),
    slots,
    permanent_slots: slots,
  },
  {
    postgresql: section({ ...serverRules, use_slots: anySwitch }, { use_pg_rewind: plainSwitch }),
  },
);

const file = section(
  {
    namespace: words('/service/ service /a/b "/a//b/" /'),
    tags: section({
      ...{ nofailover: plainSwitch, nosync: plainSwitch, clonefrom: plainSwitch, noloadbalance: plainSwitch },
      ...{ nostream: anySwitch, failover_priority: integer(-1, 20), sync_priority: integer(-1, 20) },
    }),
  },
  {
    scope: words('shop "15" 15-main 15/main a.b Shop_1'),
    name: words('node1 db-1.example.org 7 "007" db:1 n'),
    consul: section(
      {
        host: words('localhost 127.0.0.1:8501 "[::1]:8500" consul.internal'),
        port: integer(8_000, 9_000).filter((text) => !text.includes('.')),
        scheme: words('http https'),
        url: words('http://localhost:8502 https://consul.internal http://127.0.0.1:8500/'),
        token: secret,
        service_tags: oneOf([], ['b', 'a'], ['"1"', 'eu-west']),
      },
      { register_service: plainSwitch },
    ),
    restapi: section(
      { authentication: section({}, { username: words('admin "1"'), password: secret }) },
      { listen: words('127.0.0.1:8008 0.0.0.0:8009 ":8008" "[::1]:8008"'), connect_address: words('10.0.0.1:8008') },
    ),
    bootstrap: section({}, { dcs: cluster }),
    postgresql: section(serverRules, {
      listen: oneOf('127.0.0.1:5432', '0.0.0.0', '"*:5433"', '"10.0.0.1,127.0.0.1:5434"', '"[::1]:5432"', 'localhost'),
      connect_address: words('10.0.0.1:5432'),
      data_dir: words('/nonexistent/data'),
      authentication: section({}, { superuser: section({}, { username: words('postgres admin'), password: secret }) }),
    }),
  },
);

const variables = section({
  PATRONI_NAME: words('other 010'),
  PATRONI_NAMESPACE: words('/env/'),
  PATRONI_CONSUL_HOST: words('localhost:8600'),
  PATRONI_CONSUL_PORT: words('8700'),
  PATRONI_CONSUL_REGISTER_SERVICE: words('on false 1'),
  PATRONI_CONSUL_SERVICE_TAGS: oneOf('a,b', '[x, y]', '- z', '"q r", s'),
  PATRONI_SUPERUSER_PASSWORD: oneOf('0123', 'no', ' a #b', ''),
  PATRONI_POSTGRESQL_LISTEN: words('0.0.0.0:6432'),
});

const inCluster = (path: string): string => `bootstrap.dcs.${path}`;
const doubtfulPaths = [
  ...['ttl', 'loop_wait', 'pause', 'synchronous_mode', 'synchronous_node_count', 'maximum_lag_on_failover'].map(
    inCluster,
  ),
  ...['primary_start_timeout', 'member_slots_ttl', 'failsafe_mode', 'postgresql.use_slots'].map(inCluster),
  ...['max_connections', 'max_replication_slots'].map((name) => inCluster(`postgresql.parameters.${name}`)),
  ...['tags.nostream', 'tags.failover_priority', 'tags.sync_priority'],
];
const doubtfulValue = oneOf(
  ...`maybe y 2 -5 0 30.2 "30.2" "0x20" "040" "1e2" 1e2 "1_00" 10MB 30s "" ~ [] "+3" "-0x1"`.split(' '),
);

const doubt = fc
  .tuple(fc.constantFrom(...doubtfulPaths), doubtfulValue)
  .filter(([path, value]) => !(/use_slots|start_timeout/.test(path) && (value === '~' || value === '""')))
  .filter(([path, value]) => !(path.endsWith('member_slots_ttl') && value === '"040"'));

interface Layout {
  readonly indent: number;
  /** Sections from this depth on are written in braces. */
  readonly flowFrom: number;
  readonly comment: string;
  readonly start: string;
  readonly newline: string;
  /** Top-level sections get their entries through a merge key. */
  readonly merges: boolean;
}

const layout = fc.record<Layout>({
  indent: fc.constantFrom(1, 2, 4),
  flowFrom: fc.constantFrom(2, 3, 9, 9),
  comment: fc.constantFrom('', '  # note: a', ' '),
  start: fc.constantFrom('', '---\n', '\ufeff# Managed by a template\n\n', '%YAML 1.1\n---\n'),
  newline: fc.constantFrom('\n', '\r\n'),
  merges: fc.boolean(),
});

const isList = (node: Node): node is readonly string[] => Array.isArray(node);

function flow(node: Node): string {
  if (typeof node === 'string') return node;
  if (isList(node)) return `[${node.join(', ')}]`;
  return `{${Object.entries(node)
    .map(([key, value]) => `${key}: ${flow(value)}`)
    .join(', ')}}`;
}

function block(node: Section, depth: number, style: Layout): readonly string[] {
  const margin = ' '.repeat(depth * style.indent);
  return Object.entries(node).flatMap(([key, value]) => {
    const isInline = typeof value === 'string' || Object.keys(value).length === 0 || depth >= style.flowFrom;
    if (isInline) return `${margin}${key}: ${flow(value)}${style.comment}`;
    if (isList(value)) return [`${margin}${key}:`, ...value.map((item) => `${margin}- ${item}`)];
    return [
      `${margin}${key}:${style.comment}`,
      ...block(depth === 0 && style.merges ? { '<<': value } : value, depth + 1, style),
    ];
  });
}

function withValue(node: Node | undefined, [key, ...rest]: readonly string[], value: Node): Node {
  if (key === undefined) return value;
  const present = typeof node === 'object' && !isList(node) ? node : {};
  return { ...present, [key]: withValue(present[key], rest, value) };
}

export const generatedConfig: fc.Arbitrary<GeneratedConfig> = fc
  .tuple(file, variables, layout, fc.option(doubt, { freq: 2 }))
  .map(([ordinary, env, style, odd]) => {
    const document = odd === null ? ordinary : (withValue(ordinary, odd[0].split('.'), odd[1]) as Section);
    const text = `${style.start}${block(document, 0, style).join('\n')}\n`.replaceAll('\n', style.newline);
    return { text, env: env as Record<string, string>, doubtful: odd?.[0] ?? null };
  });
