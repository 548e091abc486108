// States from the listing of a running standby's data directory: each kind of file removed, damaged and unreadable.

import { chmod, open, readdir, rm, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { eventually } from '../eventually.ts';
import type { Pair } from './pair.ts';
import type { State } from './state.ts';
import { database } from './traffic.ts';

const blockBytes = 8_192;

/** They stand for all relations: catalogs that every session or only decoding reads, an index, and an unpublished table. */
const relations = ['pg_class', 'pg_class_oid_index', 'pg_publication_rel', 'pg_authid', 'notes'];

interface Landmarks {
  readonly databaseFolder: string;
  /** Their names by their paths. */
  readonly relations: Readonly<Record<string, string>>;
  /** The segment in which the copy's restart_lsn lies, and the offset there. */
  readonly restart: string;
  readonly restartOffset: number;
  /** The segment that the standby is replaying. */
  readonly current: string;
}

async function landmarksOf({ primary, standby }: Pair): Promise<Landmarks> {
  const [copy] = await standby.query<{ lsn: string }>(
    `select restart_lsn as lsn from pg_replication_slots where slot_name = 'orders'`,
  );
  // The primary is asked, so that the query does not load these catalogs into the standby's buffers.
  const [landmarks] = await primary.query<Landmarks>(
    `select (select 'base/' || oid from pg_database where datname = current_database()) as "databaseFolder",
            (select json_object_agg(pg_relation_filepath(name::regclass), name) from unnest($2::text[]) name) as relations,
            file_name as restart, file_offset as "restartOffset", pg_walfile_name(pg_current_wal_lsn()) as current
       from pg_walfile_name_offset($1)`,
    [copy?.lsn, relations],
    database,
  );
  return landmarks!;
}

/** The path without what varies, such as `pg_logical/snapshots/N.snap`; null = another file stands for it. */
function kindOf(path: string, { databaseFolder, relations, restart, current }: Landmarks): string | null {
  const segment = /^pg_wal\/([0-9A-F]{24})$/.exec(path)?.[1];
  if (segment !== undefined) {
    if (segment === restart) return 'pg_wal/restart-segment';
    if (segment === current) return 'pg_wal/current-segment';
    return segment < restart ? 'pg_wal/old-segment' : segment < current ? 'pg_wal/backlog-segment' : null;
  }
  const [, file, fork = ''] = /^((?:global|base\/\d+)\/\d+)(_\w+)?$/.exec(path) ?? [];
  if (file !== undefined) {
    const name = relations[file];
    return name === undefined || (fork !== '' && name !== 'pg_class') ? null : `relation/${name}${fork}`;
  }
  if (path.startsWith('base/'))
    return `${path}/`.startsWith(`${databaseFolder}/`) ? path.replace(databaseFolder, 'base/N') : null;
  // The first are the sandbox's shared memory, and the others exist only for a moment.
  if (/^pg_dynshmem\/|\.tmp$|\/xlogtemp/.test(path)) return null;
  return path.replace(/(?<=\/map-).*|(?<=_template_)[^/]*|(?<=\/)[0-9A-F-]{4,}(?=\.|$)/, 'N');
}

/** The paths by their kind. That of a directory ends in a slash. */
async function listing(pair: Pair, landmarks: Landmarks): Promise<ReadonlyMap<string, readonly string[]>> {
  const { dataDir } = pair.standby;
  const kinds = new Map<string, readonly string[]>();
  for (const entry of await readdir(dataDir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const kind = kindOf(relative(dataDir, path), landmarks)?.concat(entry.isDirectory() ? '/' : '');
    if (kind !== undefined) kinds.set(kind, [...(kinds.get(kind) ?? []), path]);
  }
  return kinds;
}

type Harm = (path: string, kind: string, landmarks: Landmarks, pair: Pair) => Promise<void>;

const harms: Readonly<Record<'removed' | 'damaged' | 'unreadable', Harm>> = {
  removed: (path) => rm(path, { recursive: true, force: true }),
  // In a WAL segment, one block of the backlog, past the header. Any other file is overwritten completely.
  damaged: async (path, kind, { restartOffset }) => {
    const isSegment = kind.endsWith('-segment');
    const block = 2 + (kind === 'pg_wal/restart-segment' ? Math.floor(restartOffset / blockBytes) : 0);
    const garbage = Buffer.alloc(isSegment ? blockBytes : Math.max((await stat(path)).size, 16), 0xa5);
    const file = await open(path, 'r+');
    await file.write(garbage, 0, garbage.length, isSegment ? block * blockBytes : 0).finally(() => file.close());
  },
  unreadable: async (path, _kind, _landmarks, { sandbox }) => {
    await chmod(path, 0);
    // Only root could remove the sandbox otherwise.
    sandbox.atClose(() => chmod(path, 0o700).catch(() => undefined));
  },
};

/** `listed` has a backlog, as the pair of each state will. */
export async function fileStates(listed: Pair): Promise<readonly State[]> {
  const kinds = [...(await listing(listed, await landmarksOf(listed))).keys()].sort();
  return kinds.flatMap((kind) =>
    Object.entries(harms)
      .filter(([name]) => name !== 'damaged' || !kind.endsWith('/'))
      .map(([name, harm]): State => {
        const isNeededWal = /^pg_wal\/(restart|backlog|current)-segment$/.test(kind);
        return {
          name: `file/${name}/${kind}`,
          isCentral: /^pg_wal\/(restart|backlog)-|^pg_logical\/.*\/./.test(kind),
          needsBacklog: true,
          // The copy of a moving consumer's slot is advanced over that WAL, so PostgreSQL has read it.
          isHiddenAt: name !== 'damaged' ? [] : isNeededWal ? ['idle'] : ['idle', 'moving'],
          apply: async (pair) => {
            const landmarks = await landmarksOf(pair);
            const find = async (): Promise<readonly string[] | undefined> => (await listing(pair, landmarks)).get(kind);
            const paths = await eventually(find, { what: `a file ${kind}`, timeoutMs: 30_000, intervalMs: 1_000 });
            for (const path of paths) await harm(path, kind, landmarks, pair);
          },
        };
      }),
  );
}
