import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { debeziumJars } from '../debezium.ts';
import { jarsOf } from '../maven.ts';

const pom = fileURLToPath(new URL('pom.xml', import.meta.url));

/** For a JVM's start on a busy machine. */
export const startWithinMs = 180_000;

/** The options of `java` for one of Kafka's programs: little memory, a fast start, and no file outside `folder`. */
export async function jvmOptions(folder: string, heapMiB: number): Promise<readonly string[]> {
  const jars = [await jarsOf(pom, 'kafka-4.3.1'), await debeziumJars()];
  return [
    `-Xmx${heapMiB}m`,
    '-XX:+UseSerialGC',
    '-XX:TieredStopAtLevel=1',
    '-XX:-UsePerfData',
    `-Djava.io.tmpdir=${folder}`,
    '-Dorg.slf4j.simpleLogger.showDateTime=true',
    '-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS',
    '-cp',
    jars.map((each) => join(each, '*')).join(delimiter),
  ];
}
