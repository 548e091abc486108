import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fileOf, type Following } from './following.ts';
import { jarsOf } from './maven.ts';
import { sample, type Place, type Recipe } from './recipe.ts';

const pom = fileURLToPath(new URL('debezium/pom.xml', import.meta.url));
export const program = join(dirname(pom), 'Debezium.java');

/** What Kafka Connect or Debezium Server looks after where they run the connector. */
export const engine = (folder: string): string => `name=shop
offset.storage=org.apache.kafka.connect.storage.FileOffsetBackingStore
offset.storage.file.filename=${join(folder, 'offsets')}
offset.flush.interval.ms=1000
converter.schemas.enable=false
`;

/** The engine that Debezium Server runs, too; the server itself is not in Maven's repository. `more`: properties beside the sample's. */
export async function debezium(more = ''): Promise<Recipe> {
  const jars = await debeziumJars();
  const slot = 'debezium';
  const start = async ({ cluster: { sandbox }, connectPort }: Place): Promise<Following> => {
    const folder = await sandbox.makeFolder(slot);
    const [connector, rest] = [join(folder, 'connector.properties'), join(folder, 'engine.properties')];
    const changes = {
      'database.port=6432': `database.port=${connectPort}`,
      'database.dbname=shop': 'database.dbname=postgres',
      'slot.name=orders': `slot.name=${slot}`,
    };
    await writeFile(connector, `${await sample('debezium.properties', changes)}\n${more}\n`);
    await writeFile(rest, engine(folder));
    const logFile = join(folder, 'log');
    const args = ['-Xmx256m', '-cp', join(jars, '*'), program, connector, rest];
    await sandbox.spawn({ name: slot, command: 'java', args, logFile, cwd: folder });
    return fileOf(logFile, /"after":\{"id":(\d+)\}/g);
  };
  return { title: 'Debezium', slot, plugin: 'pgoutput', start };
}

/** The folder with the engine and its dependencies. */
export function debeziumJars(): Promise<string> {
  return jarsOf(pom, 'debezium-3.7.1');
}
