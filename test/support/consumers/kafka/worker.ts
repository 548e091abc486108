import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePort } from '../../../sandbox/ports.ts';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { eventually } from '../../eventually.ts';
import { jvmOptions, startWithinMs } from './jvm.ts';
import { formatProperties, type Properties } from './properties.ts';

export interface WorkerOptions {
  readonly broker: string;
  readonly settings: Properties;
  readonly logFile: string;
}

/** Starts a Kafka Connect worker in distributed mode, with Debezium, and resolves to the URL of its REST API. */
export async function startWorker(sandbox: Sandbox, { broker, settings, logFile }: WorkerOptions): Promise<string> {
  const folder = await sandbox.makeFolder('kafka-connect');
  const url = `http://127.0.0.1:${await freePort()}`;
  const file = join(folder, 'worker.properties');
  const properties = {
    'bootstrap.servers': broker,
    'group.id': 'connect',
    listeners: url,
    'rest.advertised.host.name': '127.0.0.1',
    'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': 'false',
    'config.storage.topic': 'connect-configs',
    'config.storage.replication.factor': '1',
    'offset.storage.topic': 'connect-offsets',
    'offset.storage.replication.factor': '1',
    'offset.storage.partitions': '1',
    'status.storage.topic': 'connect-status',
    'status.storage.replication.factor': '1',
    'status.storage.partitions': '1',
    // The default also scans every class on the class path.
    'plugin.discovery': 'service_load',
    // On a busy machine the worker would leave its group after 10 s, and restart its task.
    'session.timeout.ms': '60000',
    ...settings,
  };
  await writeFile(file, formatProperties(properties));
  const args = [...(await jvmOptions(folder, 384)), 'org.apache.kafka.connect.cli.ConnectDistributed', file];
  const worker = await sandbox.spawn({ name: 'kafka-connect', command: 'java', args, logFile });
  await eventually(
    async () => {
      const answer = await fetch(`${url}/health`).catch(() => null);
      await answer?.body?.cancel();
      if (answer?.ok === true) return true;
      throw new Error(await worker.logTail());
    },
    { what: 'the Kafka Connect worker to start', timeoutMs: startWithinMs },
  );
  return url;
}
