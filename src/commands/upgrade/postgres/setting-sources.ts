import { realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { storedFiles } from '../../../domain/stored-files.ts';
import { alteredByAgent } from '../../../manage/postgres/conf/altered-settings.ts';
import { isGeneratedConf } from '../../../manage/postgres/conf/member-conf.ts';
import { textOf } from '../../../postgres/files/durable-file.ts';
import type { Place } from '../../../postgres/files/place.ts';
import type { FileSetting } from '../../../postgres/sql/upgrade-facts.ts';

/**
 * Marks the settings that the agent has generated, and omits those that it has set with ALTER SYSTEM. The new cluster
 * has no ledger, so it would take the latter for the operator's and never reset them.
 */
export async function withSources(place: Place, settings: readonly FileSetting[]): Promise<readonly FileSetting[]> {
  const real = (path: string): Promise<string> => realpath(path).catch(() => path);
  const main = await real(join(place.configDir, 'postgresql.conf'));
  const isMainGenerated = isGeneratedConf(await textOf(main));
  const altered = await alteredByAgent(place.directory);
  const kept = settings.filter(({ name, file }) => basename(file) !== 'postgresql.auto.conf' || !altered.has(name));
  return Promise.all(
    kept.map(async (setting) => ({
      ...setting,
      isGenerated:
        basename(setting.file) === storedFiles.memberConf.name ||
        (isMainGenerated && (await real(setting.file)) === main),
    })),
  );
}
