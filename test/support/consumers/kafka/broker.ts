import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../../sandbox/ports.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { run } from '../../../sandbox/run.ts';
import { eventually } from '../../eventually.ts';
import { jvmOptions, startWithinMs } from './jvm.ts';
import { formatProperties } from './properties.ts';

/** Starts a Kafka broker that is its own KRaft controller, and resolves to its address. */
export async function startBroker(sandbox: Sandbox): Promise<string> {
  const folder = await sandbox.makeFolder('kafka');
  const address = `127.0.0.1:${await freePort()}`;
  const controller = `127.0.0.1:${await freePort()}`;
  const file = join(folder, 'server.properties');
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.voters': `1@${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://${address},CONTROLLER://${controller}`,
    'log.dirs': join(folder, 'data'),
    'offsets.topic.replication.factor': '1',
    'offsets.topic.num.partitions': '1',
    'group.initial.rebalance.delay.ms': '0',
    // The default of 128 MiB would take half of the heap.
    'log.cleaner.dedupe.buffer.size': String(4 * 1024 * 1024),
    // On a busy machine the controller would fence the only broker after 9 s.
    'broker.session.timeout.ms': '60000',
  };
  await writeFile(file, formatProperties(properties));
  const options = await jvmOptions(folder, 256);
  const format = ['kafka.tools.StorageTool', 'format', '--cluster-id', 'c2xvdGtlZXBlci10ZXN0cw', '--config', file];
  await run('java', [...options, ...format], { timeoutMs: startWithinMs });
  const logFile = join(folder, 'broker.log');
  const args = [...options, 'kafka.Kafka', file];
  const broker = await sandbox.spawn({ name: 'kafka', command: 'java', args, logFile });
  await eventually(
    async () => {
      if ((await readFile(logFile, 'utf8')).includes('Kafka Server started')) return true;
      throw new Error(await broker.logTail());
    },
    { what: 'the Kafka broker to start', timeoutMs: startWithinMs },
  );
  return address;
}
