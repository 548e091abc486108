// The samples in docs/consumers that need more than PostgreSQL's own programs.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { debianPackages, librariesOf } from '../consumers/debian.ts';
import { debeziumJars, engine, program as debeziumProgram } from '../consumers/debezium.ts';
import { sample } from '../consumers/recipe.ts';
import type { LabConsumer } from './consumers.ts';
import { members } from './hosts.ts';
import type { Lab } from './lab.ts';
import { type Program, signalProgram } from './machine.ts';
import type { SandboxProcess } from '../../sandbox/processes.ts';

export const haproxyPort = 6434;

export async function startHaproxy({ network }: Lab): Promise<void> {
  const folder = await debianPackages('haproxy');
  const hosts = Object.fromEntries(members.map((member, index) => [` node${index + 1}:`, ` ${member}:`]));
  const file = await network.write(
    'client',
    'haproxy.cfg',
    await sample('haproxy.cfg', { ...hosts, ':6432': `:${haproxyPort}` }),
  );
  const env = { LD_LIBRARY_PATH: await librariesOf(folder) };
  await network.spawn('client', 'haproxy-proxy', {
    command: join(folder, 'usr/sbin/haproxy'),
    args: ['-db', '-f', file],
    env,
    user: 'root',
  });
}

/** With `test_decoding`, because wal2json is not packaged for every build of PostgreSQL. */
export async function psycopg2(lab: Lab): Promise<LabConsumer> {
  const folder = await debianPackages('python3-psycopg2');
  const script = await sample('wal2json.py', {
    'node1,node2,node3 port=5432 dbname=shop user=repl': `${members.join(',')} dbname=postgres user=replicator`,
    '"orders"': '"psycopg2"',
    '{"format-version": "2"}': '{}',
  });
  const args = [await lab.network.write('client', 'consumer.py', script)];
  const env = { PYTHONPATH: join(folder, 'usr/lib/python3/dist-packages') };
  return printing(lab, 'psycopg2', { command: '/usr/bin/python3', args, env }, /INSERT: id\[integer\]:(\d+)\n/g);
}

/** Needs the `slotkeeper connect` of the consumer `stream`. */
export async function debezium(lab: Lab): Promise<LabConsumer> {
  const { network } = lab;
  const connector = await sample('debezium.properties', {
    'dbname=shop': 'dbname=postgres',
    'user=repl': 'user=postgres',
    'slot.name=orders': 'slot.name=debezium',
    orders: 'numbers',
  });
  const files = [
    await network.write('client', 'connector.properties', connector),
    await network.write('client', 'engine.properties', engine(network.path('client'))),
  ];
  const args = ['-Xmx256m', '-XX:-UsePerfData', '-cp', join(await debeziumJars(), '*'), debeziumProgram, ...files];
  return printing(lab, 'debezium', { command: 'java', args }, /"after":\{"id":(\d+)\}/g);
}

function printing({ network }: Lab, name: string, program: Program, row: RegExp): LabConsumer {
  let running: SandboxProcess | null = null;
  return {
    start: async () => {
      running ??= await network.spawn('client', name, { ...program, user: 'root' });
    },
    stop: async () => {
      if (running !== null) await signalProgram(running, 'SIGTERM');
      await running?.exited;
      running = null;
    },
    received: async () => {
      const printed = await readFile(join(network.logs, `client-${name}.log`), 'utf8');
      return new Set(Array.from(printed.matchAll(row), ([, id]) => Number(id)));
    },
  };
}
