import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Consumer } from '../../demo/consumer.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { eventually } from '../eventually.ts';
import { slotkeeper } from './agents.ts';
import { members, scope, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { signalProgram } from './machine.ts';
import { dataDirOf, password } from './member-file.ts';
import type { ConsumerName } from './options.ts';
import { debezium, haproxyPort, psycopg2, startHaproxy } from './recipe-consumers.ts';
import type { Writer } from './writer.ts';

export interface LabConsumer {
  /** Has no effect on a running consumer. */
  start(): Promise<void>;
  /** The consumer keeps its position. */
  stop(): Promise<void>;
  received(): Promise<ReadonlySet<number>>;
  /** How many rows it has received again, if it counts them. */
  repeated?(): number;
}

/** Without these, libpq waits for a silent host for many minutes. */
const tcpTimeouts = 'tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1';
const anyPrimary = `target_session_attrs=read-write connect_timeout=3 ${tcpTimeouts}`;

export const consumerKinds: Readonly<Record<ConsumerName, (lab: Lab) => LabConsumer | Promise<LabConsumer>>> = {
  stream,
  direct,
  subscription,
  recvlogical: (lab) => recvlogical(lab, 'recvlogical', anyPrimary),
  psycopg2,
  debezium,
  haproxy: async (lab) => {
    await startHaproxy(lab);
    return recvlogical(lab, 'haproxy', `target_session_attrs=read-write port=${haproxyPort}`, '127.0.0.1');
  },
  recipe: async (lab) => {
    const script = await readFile(new URL('../../../docs/consumers/pg_recvlogical.sh', import.meta.url), 'utf8');
    const options = /--dbname='([^']+)'/.exec(script)?.[1];
    if (options === undefined) throw new Error('docs/consumers/pg_recvlogical.sh has no --dbname');
    return recvlogical(lab, 'recipe', options);
  },
};

function stream(lab: Lab): LabConsumer {
  let proxy: SandboxProcess | null = null;
  const consumer = new Consumer({
    slot: 'stream',
    publication: 'numbers',
    remembers: true,
    findPrimary: () => Promise.resolve(proxy === null ? null : lab.urlOf('connect', 'replicator')),
  });
  consumer.start();
  lab.closed.addEventListener('abort', () => void consumer.stop());
  return {
    start: async () => {
      proxy ??= await lab.network.spawn(
        'client',
        'connect',
        slotkeeper('connect', '--listen', '127.0.0.1:6432', '--config', 'agent.yml'),
      );
    },
    stop: async () => {
      if (proxy !== null) await signalProgram(proxy, 'SIGKILL');
      await proxy?.exited;
      proxy = null;
    },
    received: () => Promise.resolve(consumer.rows),
  };
}

/** Streams the slot `direct` from the server that last accepted a write, and confirms every transaction. */
export function consumerBehind(writer: Writer, urlOf: (server: Member) => string): Consumer {
  return new Consumer({
    slot: 'direct',
    publication: 'numbers',
    timeoutMs: 3_000,
    findPrimary: () => Promise.resolve(writer.primary === undefined ? null : urlOf(writer.primary)),
  });
}

function direct(lab: Lab): LabConsumer {
  let isStarted = false;
  const consumer = consumerBehind(lab.writer, (server) => lab.urlOf(server, 'replicator'));
  lab.closed.addEventListener('abort', () => void consumer.stop());
  return {
    start: () => {
      if (consumer.isStopped) throw new Error('the consumer direct cannot be restarted');
      if (!isStarted) consumer.start();
      isStarted = true;
      return Promise.resolve();
    },
    stop: () => consumer.stop(),
    received: () => Promise.resolve(consumer.rows),
    repeated: () => consumer.duplicated,
  };
}

/** While `far` is off, the subscriber starts on `client` with the same data, as a rescheduled container would. */
async function subscription(lab: Lab): Promise<LabConsumer> {
  const { network, binDir } = lab;
  const dataDir = dataDirOf(network, 'far');
  const settings = [
    'listen_addresses=',
    'fsync=off',
    'shared_buffers=16MB',
    'wal_retrieve_retry_interval=1s',
    'wal_receiver_status_interval=1s',
  ];
  const args = ['-D', dataDir, '-k', network.path('far'), ...settings.map((setting) => `--${setting}`)];
  let server: SandboxProcess | null = null;
  const start = async (): Promise<void> => {
    if (server?.running === true) return;
    for (const lock of [join(dataDir, 'postmaster.pid'), network.path('far', '.s.PGSQL.5432.lock')])
      await rm(lock, { force: true });
    server = await network.spawn(network.isOn('far') ? 'far' : 'client', 'subscriber', {
      command: join(binDir, 'postgres'),
      args,
    });
    await eventually(() => lab.sql('far', 'SELECT'), { what: 'the subscriber', timeoutMs: 60_000, intervalMs: 250 });
  };
  await network
    .machine('far')
    .run({ command: join(binDir, 'initdb'), args: ['--no-sync', '--username=postgres', dataDir] });
  await start();
  const host = lab.options.secure ? `primary.${scope}.service.consul` : members.join(',');
  await lab.sql(
    'far',
    `CREATE TABLE numbers (id int PRIMARY KEY);
     CREATE SUBSCRIPTION subscription CONNECTION 'host=${host} dbname=postgres user=replicator password=${password} ${anyPrimary}'
       PUBLICATION numbers WITH (connect = false);
     ALTER SUBSCRIPTION subscription ENABLE`,
  );
  await eventually(
    () => lab.sql('far', 'ALTER SUBSCRIPTION subscription REFRESH PUBLICATION WITH (copy_data = false)'),
    {
      what: `the publication at ${host}`,
      timeoutMs: 90_000,
      intervalMs: 500,
    },
  );
  return {
    start,
    stop: async () => {
      if (server !== null) await signalProgram(server, 'SIGINT');
      await server?.exited;
    },
    received: () => lab.rowsOn('far'),
  };
}

function recvlogical(
  { network, binDir }: Lab,
  slot: string,
  options: string,
  host: string = members.join(','),
): LabConsumer {
  const file = network.path('client', `${slot}.out`);
  const loop = `trap 'kill -KILL $!; exit' TERM; while :; do "$@" & wait; sleep 1 & wait; done`;
  const args = [
    ...['-c', loop, 'loop', join(binDir, 'pg_recvlogical'), '--start', '--no-loop', `--slot=${slot}`, `--file=${file}`],
    ...[
      '--status-interval=1',
      '--fsync-interval=1',
      `--dbname=${options} host=${host} dbname=postgres user=replicator`,
    ],
  ];
  let running: SandboxProcess | null = null;
  return {
    start: async () => {
      const env = { PGPASSFILE: network.path('client', '.pgpass') };
      running ??= await network.spawn('client', slot, { command: 'bash', args, env, reads: [binDir] });
    },
    stop: async () => {
      if (running !== null) await signalProgram(running, 'SIGTERM');
      await running?.exited;
      running = null;
    },
    received: async () => {
      const inserts = (await readFile(file, 'utf8')).matchAll(/numbers: INSERT: id\[integer\]:(\d+)\n/g);
      return new Set(Array.from(inserts, ([, id]) => Number(id)));
    },
  };
}
