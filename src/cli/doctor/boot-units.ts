import { readdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { shell, typed } from '../../base/command.ts';
import type { Finding } from './checkup.ts';
import { storedFiles } from '../../domain/stored-files.ts';

/** Where systemd finds the units that start at boot: the enabled ones, and those that Debian's generator adds for each cluster. */
const wantedIn = ['etc/systemd/system', 'run/systemd/generator'];
const unitName = /^postgresql(?:@(?<major>[^-]+)-(?<cluster>.+)|[@-]?\d+)\.service$/;

/**
 * The distribution's own units that start a PostgreSQL server at boot, before or without its agent. These are the units
 * of the cluster on `dataDir`, and those whose cluster is not known. `root`: where the system's files are.
 */
export async function bootUnits(dataDir: string, root = '/'): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const folder of wantedIn) {
    const wants = (await namesIn(join(root, folder))).filter((name) => name.endsWith('.wants'));
    for (const name of (await Promise.all(wants.map((each) => namesIn(join(root, folder, each))))).flat()) {
      const match = unitName.exec(name);
      if (match !== null && (await mayBeOn(dataDir, match.groups ?? {}, root))) found.add(name);
    }
  }
  return [...found].sort();
}

export function bootUnitFinding(member: string, unit: string): Finding {
  const { major, cluster = '' } = unitName.exec(unit)?.groups ?? {};
  const fix =
    major === undefined
      ? typed(shell`systemctl disable ${unit}`)
      : typed(shell`echo manual > /etc/postgresql/${major}/${cluster}/start.conf && systemctl daemon-reload`);
  return {
    member,
    subject: 'boot',
    state: 'error',
    found: `${unit} starts the server at boot, so a former primary can serve outdated data until its agent starts`,
    fix,
  };
}

/** Debian's configuration of that cluster tells; other units do not name their data directory. */
async function mayBeOn(dataDir: string, { major, cluster }: Partial<Record<string, string>>, root: string) {
  if (major === undefined || cluster === undefined) return true;
  const folder = join(root, 'etc/postgresql', major, cluster);
  const texts = await Promise.all(
    ['postgresql.conf', storedFiles.baseConf.name].map((name) => readFile(join(folder, name), 'utf8').catch(() => '')),
  );
  const said = /^\s*data_directory\s*=?\s*'([^']+)'/m.exec(texts.join('\n'))?.[1];
  return said === undefined || resolve(said) === resolve(dataDir);
}

function namesIn(path: string): Promise<readonly string[]> {
  return readdir(path).catch(() => []);
}
