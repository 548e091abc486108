import { readdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { step } from '../../domain/hints/steps.ts';
import type { Finding } from './checkup.ts';
import { debianClusters, debianSetting, startsAtBoot } from '../../postgres/control/debian-cluster.ts';

/** Where systemd finds the units that start at boot: the enabled ones, and those that Debian's generator adds for each cluster. */
const generated = 'run/systemd/generator';
const wantedIn = ['etc/systemd/system', generated];
const unitFolders = ['etc/systemd/system', 'usr/lib/systemd/system', 'lib/systemd/system'];
const unitName = /^postgresql(?:@(?<major>[^-]+)-(?<cluster>.+)|[@-]?\d+)\.service$/;

/**
 * The units that start a PostgreSQL server at boot, before or without its agent. These are the units of the cluster on
 * `dataDir`, and those of the distribution whose cluster is not known. `root`: where the system's files are.
 */
export async function bootUnits(dataDir: string, root = '/'): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const folder of wantedIn) {
    const wants = (await namesIn(join(root, folder))).filter((name) => name.endsWith('.wants'));
    for (const name of (await Promise.all(wants.map((each) => namesIn(join(root, folder, each))))).flat()) {
      const match = unitName.exec(name);
      if (match === null) {
        if (startsServerOn(dataDir, await unitText(name, root))) found.add(name);
        continue;
      }
      const { major, cluster = '' } = match.groups ?? {};
      const config = major === undefined ? null : join(root, debianClusters, major, cluster);
      // The generator runs again at the next boot, with `start.conf` as it is then.
      if (config !== null && folder === generated && !(await startsAtBoot(config))) continue;
      if (config === null || (await mayBeOn(dataDir, config))) found.add(name);
    }
  }
  return [...found].sort();
}

/** The units that name this data directory, also those that are not enabled. */
export async function unitsStarting(dataDir: string, root = '/'): Promise<readonly string[]> {
  const names = (await Promise.all(unitFolders.map((folder) => namesIn(join(root, folder))))).flat();
  const found: string[] = [];
  for (const name of new Set(names.filter((each) => /[^@]\.service$/.test(each))))
    if (startsServerOn(dataDir, await unitText(name, root))) found.push(name);
  return found.sort();
}

export function bootUnitFinding(member: string, unit: string): Finding {
  const { major, cluster = '' } = unitName.exec(unit)?.groups ?? {};
  const fix = step.disableUnit(member, unit, major === undefined ? null : `${major}/${cluster}`);
  return {
    member,
    subject: 'boot',
    state: 'error',
    found: `${unit} starts the server at boot, so a former primary can serve outdated data until its agent starts`,
    fix,
  };
}

/** Debian's configuration of that cluster tells; other units do not name their data directory. */
async function mayBeOn(dataDir: string, cluster: string): Promise<boolean> {
  const said = await debianSetting(cluster, 'data_directory');
  return said === null || resolve(said) === resolve(dataDir);
}

/** Whether the unit runs a program of PostgreSQL, and names the data directory in its command or its environment. */
function startsServerOn(dataDir: string, text: string): boolean {
  const lines = text.replaceAll('\\\n', ' ').split('\n');
  const words = lines
    .filter((line) => /^\s*(ExecStart|Environment)\s*=/.test(line))
    .flatMap((line) => line.split(/[\s="']+/));
  const isServer = lines.some((line) => /^\s*ExecStart\s*=\s*(\S*\/)?(postgres|postmaster|pg_ctl)(\s|$)/.test(line));
  return (
    isServer && words.some((word) => /^(-D)?\//.test(word) && resolve(word.replace(/^-D/, '')) === resolve(dataDir))
  );
}

/** The unit's file, wherever it is installed, with the administrator's additions. */
async function unitText(name: string, root: string): Promise<string> {
  const additions = join(root, 'etc/systemd/system', `${name}.d`);
  const paths = [
    ...unitFolders.map((folder) => join(root, folder, name)),
    ...(await namesIn(additions)).map((file) => join(additions, file)),
  ];
  return (await Promise.all(paths.map((path) => readFile(path, 'utf8').catch(() => '')))).join('\n');
}

function namesIn(path: string): Promise<readonly string[]> {
  return readdir(path).catch(() => []);
}
