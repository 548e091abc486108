// What is stored in Consul and on this host, and means nothing or something else to an earlier release.

import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode } from '../../../base/errors.ts';
import { memberSlotIn, serviceNameIn } from '../../../cluster/names.ts';
import { syncStateIn } from '../../../cluster/sync.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import { placeOf, type ScopeKeys } from '../../../consul/keys.ts';
import type { KvEntry } from '../../../consul/port.ts';
import type { ClusterKeys } from '../../../domain/cluster.ts';
import { formerServiceName, formerSlotName } from '../../../domain/former-names.ts';
import { isVersioned, type StoredFile, storedFiles } from '../../../domain/stored-files.ts';
import { serverUserOf } from '../../../postgres/files/server-user.ts';
import { existingSidePaths } from '../../../postgres/files/side-files.ts';
import type { Finding } from '../checkup.ts';
import type { Release } from './release.ts';

/** The highest version marker in a stored text, if the release does not read that version. */
function unreadVersion({ formats }: Release, format: string, text: string): number | null {
  const versions = new Set([...text.matchAll(/"format_version"\s*:\s*(\d+)/g)].map(([, version]) => Number(version)));
  const newest = Math.max(1, ...versions);
  return newest > (formats[format] ?? 1) ? newest : null;
}

export function keyFindings(release: Release, names: ScopeKeys, entries: readonly KvEntry[]): readonly Finding[] {
  const { version } = release;
  const about = { member: null, subject: 'Consul keys' };
  const known = release.keys.split(' ');
  const ignored: string[] = [];
  const findings = entries.flatMap(({ key, value }): readonly Finding[] => {
    const kind = placeOf(names, key)?.kind;
    const name = key.slice(names.prefix.length);
    if (kind === undefined || kind === 'config' || key.endsWith('/')) return [];
    if (kind === 'slotKey' && !known.includes(kind)) {
      const found = `${version} does not read ${name}, so that slot would no longer be declared`;
      return [
        { ...about, state: 'error', found, fix: 'declare the slot with `slotkeeper edit-config`, and delete the key' },
      ];
    }
    if (!known.includes(kind)) ignored.push(name);
    const format = known.includes(kind) ? unreadVersion(release, kind, value ?? '') : null;
    if (format === null) return [];
    const found = `${name} has format version ${format}, which ${version} does not read`;
    // Nothing converts it in advance.
    const fix = "downgrade a standby first, which makes the leader convert the key; never kill the leader's agent";
    return [
      kind === 'status' ? { ...about, state: 'warning', found, fix } : { ...about, state: 'error', found, fix: null },
    ];
  });
  const harmless = { ...about, state: 'ok', found: `${version} ignores ${ignored.join(', ')}`, fix: null } as const;
  return ignored.length === 0 ? findings : [...findings, harmless];
}

/** State of the servers and the services that the release would not continue. */
export function stateFindings(release: Release, scope: string, keys: ClusterKeys): readonly Finding[] {
  const { version, can } = release;
  const findings: Finding[] = [];
  const add = (state: Finding['state'], subject: string, found: string, fix: string): void =>
    void findings.push({ member: null, subject, state, found, fix });

  if ((syncStateIn(keys)?.quorum ?? 0) > 0 && !can.includes('commit_by_quorum'))
    add(
      'error',
      'quorum commit',
      `${version} would take each standby in the key sync for one that has every commit`,
      'run `slotkeeper edit-config --set synchronous_mode=true`, and wait until this finding is gone',
    );
  if (!can.includes('observe_removal_grace'))
    for (const slot of keys.status?.value?.extras?.retiring?.keys() ?? [])
      add(
        'error',
        'slots',
        `slot ${slot} is in its grace period, which ${version} does not observe`,
        'declare the slot again, or remove it explicitly',
      );
  if (!can.includes('spell_names_as_patroni')) {
    for (const member of keys.members.keys()) {
      const [now, then] = [memberSlotIn(keys, member), formerSlotName(member)];
      if (now !== then)
        add(
          'warning',
          'slots',
          `${version} names the physical slot of ${member} ${then}, not ${now}`,
          `drop ${now} on every server once it is unused`,
        );
    }
    const [now, then] = [serviceNameIn(keys, scope), formerServiceName(scope)];
    if (now !== then)
      add(
        'warning',
        'Consul service',
        `${version} registers the service as ${then}, not ${now}`,
        'change the name in the clients',
      );
  }
  return findings;
}

/** While one of these has contents, the server is in a state that only an agent that knows the file ends. */
const ofUnfinishedWork: readonly StoredFile[] = [
  ...[storedFiles.barrier, storedFiles.closed, storedFiles.fallbackPins, storedFiles.copyPins, storedFiles.staging],
  ...[storedFiles.unfinished, storedFiles.keptLayout, storedFiles.recoveryWal, storedFiles.walSpool],
];

/** Rejects if the data directory cannot be read. */
export async function fileFindings(release: Release, config: AgentConfig): Promise<readonly Finding[]> {
  const { version } = release;
  const about = { member: config.name, subject: 'stored files' };
  const known = release.files.split(' ');
  const findings: Finding[] = [];
  const ignored: string[] = [];
  for (const [key, file] of Object.entries<StoredFile>(storedFiles))
    for (const path of await pathsOf(file, config)) {
      if (!(await hasContents(path))) continue;
      if (known.includes(key)) {
        const format = isVersioned(file) ? unreadVersion(release, file.format, await readFile(path, 'utf8')) : null;
        const found = `${path} has format version ${format ?? 1}, which ${version} does not read`;
        if (format !== null) findings.push({ ...about, state: 'error', found, fix: null });
      } else if (ofUnfinishedWork.includes(file)) {
        const found = `${version} does not know ${path}: ${file.contents}`;
        findings.push({
          ...about,
          state: 'error',
          found,
          fix: 'let the running agent or command finish that work first',
        });
      } else ignored.push(file.name);
    }
  const harmless = { ...about, state: 'ok', found: `${version} ignores ${ignored.join(', ')}`, fix: null } as const;
  return ignored.length === 0 ? findings : [...findings, harmless];
}

/** Files whose names vary are drafts and copies, which no release reads again. */
async function pathsOf(
  file: StoredFile,
  { postgresql: { dataDir }, managed }: AgentConfig,
): Promise<readonly string[]> {
  if (file.followedBy !== undefined || file.place === 'suffix') return [];
  if (file.place === 'side')
    return existingSidePaths(dataDir, file, await serverUserOf(dataDir, null).catch(() => null));
  if (file.place === 'beside') return [dataDir + file.name];
  const folders = {
    data: dataDir,
    config: managed?.postgresql.configDir ?? dataDir,
    file_copy: join(dataDir, storedFiles.fileCopy.name),
    wal: join(dataDir, 'pg_wal'),
  };
  return [join(folders[file.place], file.name)];
}

async function hasContents(path: string): Promise<boolean> {
  try {
    const found = await stat(path);
    return (found.isDirectory() ? (await readdir(path)).length : found.size) > 0;
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return false;
    throw error;
  }
}
