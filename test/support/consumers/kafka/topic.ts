import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Sandbox } from '../../../sandbox/processes.ts';
import { jvmOptions } from './jvm.ts';

/** One of Debezium's change events. */
export interface Change {
  readonly row: number;
  readonly isFromSnapshot: boolean;
}

/** Starts Kafka's console consumer on a topic with one partition. The result reads all that has arrived, with repeats. */
export async function followTopic(
  sandbox: Sandbox,
  broker: string,
  topic: string,
): Promise<() => Promise<readonly Change[]>> {
  const folder = await sandbox.makeFolder('kafka-topic');
  const logFile = join(folder, 'records');
  const args = [
    ...(await jvmOptions(folder, 96)),
    `-Dorg.slf4j.simpleLogger.logFile=${join(folder, 'consumer.log')}`,
    'org.apache.kafka.tools.consumer.ConsoleConsumer',
    ...['--bootstrap-server', broker, '--topic', topic, '--partition', '0', '--offset', 'earliest'],
  ];
  await sandbox.spawn({ name: 'kafka-topic', command: 'java', args, logFile });
  return async () => {
    const records = (await readFile(logFile, 'utf8')).matchAll(/"after":\{"id":(\d+)\}.*"op":"(\w)"/g);
    return [...records].map(([, row, operation]) => ({ row: Number(row), isFromSnapshot: operation === 'r' }));
  };
}
