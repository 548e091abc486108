import type { StoredFormat } from './stored-format.ts';

/** A file with a version field. Every one of them is checked before work that replaces the directory. */
interface Versioned {
  /** The places in which the version check looks. */
  readonly place: 'data' | 'file_copy' | 'side';
  readonly format: StoredFormat;
  /** For the manual: what is suspended while the file has a newer version. */
  readonly ifNewer: string;
}

/** An incompatible change gives such a file a new name. */
interface Unversioned {
  readonly format: 'folder' | 'settings' | 'postgres' | 'patroni' | 'text';
  readonly ifNewer?: never;
}

/** What the agent does with a file after a clone or a rewind has brought the source's data. */
export type AfterCopy =
  /** Deletes the source's. */
  | 'deleted'
  /** Deletes the source's, and puts this member's own back. */
  | 'restored'
  /** Keeps the source's, unless this member's own decides who can log in (`kept-files.ts`). */
  | 'chosen'
  | 'untouched';

type Placement =
  /**
   * At the top of the data directory. `afterRestore`: it is deleted when a backup becomes another cluster, or only when
   * a custom bootstrap method does that.
   */
  | {
      readonly place: 'data';
      readonly afterCopy: AfterCopy;
      readonly afterRestore?: 'deleted' | 'deleted_by_bootstrap';
    }
  /** In the folder of `postgresql.conf`. `afterCopy` applies if that is the data directory. */
  | { readonly place: 'config'; readonly afterCopy: AfterCopy }
  /** The name is appended to that of a configuration file. `afterCopy` applies below the data directory. */
  | { readonly place: 'suffix'; readonly afterCopy: AfterCopy }
  /** In the folder `fileCopy`, whose fate it shares. */
  | { readonly place: 'file_copy' }
  | { readonly place: 'wal' }
  /** The name is appended to that of the data directory. */
  | { readonly place: 'beside' }
  /**
   * The same, or in a private folder if the parent is not writable. `isPermanent`: the agent never deletes it, so a
   * read-only one can be copied there.
   */
  | { readonly place: 'side'; readonly isPermanent?: true };

export type StoredFile = (Versioned | Unversioned) &
  Placement & {
    readonly name: string;
    /** What follows the name, if that is only the beginning. */
    readonly followedBy?: string;
    /** Endings that are appended to the name for related files. */
    readonly endings?: Readonly<Record<string, string>>;
    /** For the manual. */
    readonly contents: string;
  };

export type VersionedFile = StoredFile & Versioned;
export type SideFile = Extract<StoredFile, { readonly place: 'side' }>;

/**
 * Every file and folder that slotkeeper stores under a name of its own, in or beside the data directory. The version
 * check, the clean-ups and the lists in the manual are derived from it. The names are a stored format.
 *
 * PostgreSQL decides which of them a base backup contains: those in the data directory, except in `pg_wal` and except
 * names that begin with `pgsql_tmp`.
 */
export const storedFiles = {
  // In the data directory, so that replacing the data also replaces what was remembered of it.
  ledger: {
    name: 'slotkeeper.state.json',
    place: 'data',
    format: 'ledger',
    afterCopy: 'deleted',
    contents: 'the slots and settings that the agent manages',
    ifNewer: 'the member manages no slots; failover to it is manual only',
  },
  // Backups omit `pg_replslot`, so what the slots need is in this file. It is also written into the WAL
  // (`restore-points.ts`), because replayed WAL removes catalog rows, which older notes would still need.
  slotNotes: {
    name: 'slotkeeper.slots.json',
    place: 'data',
    format: 'slotNotes',
    afterCopy: 'deleted',
    contents: 'slot notes for restores',
    ifNewer: '`restore-slots` fails; the agent writes its notes only to the WAL',
  },
  term: {
    name: 'slotkeeper.term',
    place: 'data',
    format: 'term',
    afterCopy: 'deleted',
    afterRestore: 'deleted_by_bootstrap',
    contents: 'the last term in which the server accepted writes, its timeline, and who could have succeeded it',
    ifNewer: 'the server is not promoted, and not started once it has stopped',
  },
  walSkip: {
    name: 'slotkeeper.skip',
    place: 'data',
    format: 'walSkip',
    afterCopy: 'deleted',
    contents: 'the last WAL skip, and the result of its check',
    ifNewer: 'the server is not promoted, and the skip counts as unchecked',
  },
  drills: {
    name: 'slotkeeper.drills.json',
    place: 'data',
    format: 'drills',
    afterCopy: 'deleted',
    contents: "the last drill of each slot's copy",
    ifNewer: 'no drill is recorded, and the copies count as having failed one',
  },
  scope: {
    name: 'slotkeeper.scope',
    place: 'data',
    format: 'scope',
    afterCopy: 'deleted',
    afterRestore: 'deleted',
    contents: 'the scope that the data belongs to',
    ifNewer: 'failover to the member is manual only',
  },
  workingSettings: {
    name: 'slotkeeper.working-settings',
    place: 'data',
    format: 'workingSettings',
    afterCopy: 'deleted',
    afterRestore: 'deleted_by_bootstrap',
    contents: 'the last working configuration',
    ifNewer: 'a failed start has no fallback',
  },
  fileCopy: {
    name: 'slotkeeper.copy',
    place: 'data',
    format: 'folder',
    afterCopy: 'deleted',
    contents: 'slot files and WAL for a file copy',
  },
  copyIntent: {
    name: 'intent.json',
    endings: { draft: '.tmp' },
    place: 'file_copy',
    format: 'copyIntent',
    contents: 'a file copy in progress',
    ifNewer: 'no file copy is started or completed',
  },
  copyEnvironment: {
    name: 'surroundings.json',
    place: 'file_copy',
    format: 'startEnvironment',
    contents: "the server's environment and limits during a file copy",
    ifNewer: "the server is started with the agent's environment and limits",
  },
  innerGuard: {
    name: 'slotkeeper.guard',
    place: 'data',
    format: 'guard',
    afterCopy: 'deleted',
    contents: 'the current lease, if it cannot be written beside the data',
    ifNewer: 'it is still honored',
  },
  innerHolder: {
    name: 'slotkeeper.agent',
    place: 'data',
    format: 'holder',
    afterCopy: 'deleted',
    contents: 'the running agent, if it cannot be written beside the data; written again after a copy',
    ifNewer: 'it is still honored',
  },
  savedConfig: {
    name: 'patroni.dynamic.json',
    place: 'data',
    format: 'patroni',
    afterCopy: 'restored',
    afterRestore: 'deleted_by_bootstrap',
    contents: 'the last good cluster configuration',
  },
  log: {
    name: 'slotkeeper.postgresql.log',
    endings: { older: '.1' },
    place: 'data',
    format: 'postgres',
    afterCopy: 'deleted',
    contents: "the server's output, and its older part",
  },
  fallbackPins: {
    name: 'slotkeeper.pinned-fallback',
    place: 'data',
    format: 'settings',
    afterCopy: 'deleted',
    contents: 'lines added to `postgresql.auto.conf` after a failed start',
  },
  copyPins: {
    name: 'slotkeeper.pinned-copy',
    place: 'data',
    format: 'settings',
    afterCopy: 'deleted',
    contents: 'lines added to `postgresql.auto.conf` for a file copy',
  },
  barrier: {
    name: 'slotkeeper.barrier',
    place: 'data',
    format: 'text',
    afterCopy: 'deleted',
    contents: 'the postmaster that is suspended for a promotion',
  },
  recovered: {
    name: 'slotkeeper.recovered',
    place: 'data',
    format: 'text',
    afterCopy: 'deleted',
    contents: 'a checksum that shows how far `restore-slots` got',
  },
  notReady: {
    name: 'slotkeeper.not_ready',
    place: 'data',
    format: 'text',
    afterCopy: 'deleted',
    contents: 'when `slotkeeper ready` first refused a promotion',
  },
  archivedHistory: {
    name: 'slotkeeper.history',
    followedBy: '.<pid>',
    place: 'data',
    format: 'postgres',
    afterCopy: 'deleted',
    contents: 'a timeline history from the archive, while it is read',
  },
  staging: {
    name: 'slotkeeper.staging',
    place: 'data',
    format: 'folder',
    afterCopy: 'deleted',
    contents: 'data being created or rewound on a volume with other entries; also in WAL and tablespace volumes',
  },
  baseConf: {
    name: 'postgresql.base.conf',
    place: 'config',
    format: 'settings',
    afterCopy: 'chosen',
    contents: 'the former `postgresql.conf`, which the generated one includes',
  },
  upstream: {
    name: 'slotkeeper.upstream.conf',
    place: 'config',
    format: 'settings',
    afterCopy: 'deleted',
    contents: 'the recovery settings',
  },
  closed: {
    name: 'slotkeeper.closed.conf',
    place: 'config',
    format: 'settings',
    afterCopy: 'deleted',
    contents: 'read-only mode during a promotion or an upgrade',
  },
  authentication: {
    name: 'slotkeeper.authentication.conf',
    place: 'config',
    format: 'settings',
    afterCopy: 'restored',
    contents: 'authentication settings from before a takeover',
  },
  // Its name keeps it out of base backups, so a restored copy neither waits for the original's standbys nor reads files
  // in the original's directory.
  memberConf: {
    name: 'pgsql_tmp.slotkeeper.member.conf',
    place: 'config',
    format: 'settings',
    afterCopy: 'untouched',
    contents: 'generated settings that hold only for this member',
  },
  authenticationDraft: {
    name: 'pgsql_tmp.slotkeeper-authentication',
    place: 'config',
    format: 'settings',
    afterCopy: 'untouched',
    contents: 'authentication settings, while they are compared',
  },
  settingsDraft: {
    name: 'postgresql.conf.slotkeeper-check',
    place: 'config',
    format: 'settings',
    afterCopy: 'untouched',
    contents: 'new settings, while PostgreSQL checks them',
  },
  workingVersion: {
    name: '.slotkeeper-working',
    endings: { draft: '.new' },
    place: 'suffix',
    format: 'postgres',
    afterCopy: 'restored',
    contents: 'the last valid version of a configuration file',
  },
  rejectedVersion: {
    name: '.slotkeeper-rejected',
    place: 'suffix',
    format: 'postgres',
    afterCopy: 'deleted',
    contents: 'a version with which the server did not start',
  },
  recoveryWal: {
    name: 'slotkeeper.kept',
    place: 'wal',
    format: 'folder',
    contents: 'hard links that keep WAL while `restore-slots` recovers',
  },
  // PostgreSQL deletes files that begin with `xlogtemp.` when it starts after a crash.
  copyWal: {
    name: 'xlogtemp.slotkeeper.kept.',
    followedBy: '<segment>',
    place: 'wal',
    format: 'postgres',
    contents: 'hard links that keep WAL during a file copy',
  },
  segmentDraft: {
    name: 'xlogtemp.slotkeeper.',
    followedBy: '<segment>',
    place: 'wal',
    format: 'postgres',
    contents: 'a WAL file, while it is put in place',
  },
  backlogDraft: {
    name: 'xlogtemp.slotkeeper.backlog',
    place: 'wal',
    format: 'postgres',
    contents: 'a WAL file, while it is fetched for a file copy',
  },
  archiveDraft: {
    name: 'xlogtemp.slotkeeper',
    place: 'wal',
    format: 'postgres',
    contents: 'a file from the archive, while it is read',
  },
  // Its name keeps pg_rewind from copying it.
  volumeOwner: {
    name: 'pgsql_tmp.slotkeeper.owner.',
    followedBy: '<directory>',
    place: 'wal',
    format: 'text',
    contents: 'the member and cluster that a WAL volume belongs to; also in each tablespace',
  },
  environment: {
    name: '.slotkeeper-surroundings',
    place: 'side',
    isPermanent: true,
    format: 'startEnvironment',
    contents: "the server's environment and limits",
    ifNewer: "the server is started with the agent's environment and limits",
  },
  unfinished: {
    name: '.slotkeeper-unfinished',
    endings: { draft: '.tmp', password: '.password' },
    place: 'side',
    format: 'unfinished',
    contents: 'an interrupted bootstrap, copy or rewind; the password while `initdb` runs',
    ifNewer: 'a stopped server is not started',
  },
  keptLayout: {
    name: '.slotkeeper-layout',
    place: 'side',
    format: 'layout',
    contents: 'links and authentication files during a copy',
    ifNewer: 'the copy is not resumed',
  },
  upgrade: {
    name: '.slotkeeper-upgrade',
    place: 'side',
    format: 'upgrade',
    contents: 'the state of a major upgrade',
    ifNewer: 'the upgrade cannot be resumed or undone',
  },
  guard: {
    name: '.slotkeeper-guard',
    place: 'side',
    format: 'guard',
    contents: 'the current lease',
    ifNewer: 'it is still honored; the agent writes its own in the data directory',
  },
  holder: {
    name: '.slotkeeper-agent',
    place: 'side',
    isPermanent: true,
    format: 'holder',
    contents: 'the running agent',
    ifNewer: 'it is still honored; the agent writes its own in the data directory',
  },
  configNote: {
    name: '.slotkeeper-config',
    place: 'side',
    format: 'text',
    contents: 'the path of the configuration, if that is outside the data',
  },
  program: {
    name: '.slotkeeper-program',
    place: 'side',
    format: 'text',
    contents: 'the PID of a bootstrap, copy or rewind',
  },
  pgpass: {
    name: '.slotkeeper-pgpass',
    endings: { replication: '.replication', rewind: '.rewind' },
    place: 'side',
    isPermanent: true,
    format: 'postgres',
    contents: "the roles' passwords, and those of their TLS keys",
  },
  walSpool: {
    name: '.slotkeeper-wal',
    place: 'side',
    format: 'folder',
    contents: 'WAL that waits to be archived',
  },
  replacedData: {
    name: '.failed-',
    followedBy: 'N',
    place: 'beside',
    format: 'folder',
    contents: 'replaced data',
  },
  extensionScript: {
    name: '.update_extensions.sql',
    place: 'beside',
    format: 'postgres',
    contents: "`pg_upgrade`'s script that updates extensions",
  },
} as const satisfies Readonly<Record<string, StoredFile>>;

export const allStoredFiles: readonly StoredFile[] = Object.values(storedFiles);

/** In a data directory or a WAL volume, every name that begins like this is slotkeeper's, even if another release chose it. */
export const ownPrefix = 'slotkeeper.';

/** The same for what is appended to the name of the data directory. */
export const sidePrefix = '.slotkeeper-';

/** The private folders for side files: in a home directory, and in a directory that all users share. */
export const privateFolderNames = { inHome: '.slotkeeper', shared: (uid: number): string => `slotkeeper.${uid}` };

export function isVersioned(file: StoredFile): file is VersionedFile {
  return file.ifNewer !== undefined;
}

/** The files at the top of a data directory that also holds the configuration. */
const atTop = allStoredFiles.filter((file) => file.place === 'data' || file.place === 'config');
const suffixes = allStoredFiles.filter((file) => file.place === 'suffix');

const isDeleted = (fate: AfterCopy): boolean => fate === 'deleted' || fate === 'restored';

/** Whether an entry at the top of the data directory is deleted after a clone or a rewind. */
export function isDeletedAfterCopy(name: string): boolean {
  const file = atTop.find((one) => one.name === name);
  return file === undefined ? name.startsWith(ownPrefix) : isDeleted(file.afterCopy);
}

/** Files with these endings are deleted after a clone or a rewind, at any depth. */
export const suffixesDeletedAfterCopy: readonly string[] = suffixes
  .filter(({ afterCopy }) => isDeleted(afterCopy))
  .map(({ name }) => name);

/** The names of this member's files in that place that are put back after a clone or a rewind. */
export function restoredAfterCopy(place: 'data' | 'config' | 'suffix'): readonly string[] {
  return [...atTop, ...suffixes]
    .filter((file) => file.place === place && file.afterCopy === 'restored')
    .map(({ name }) => name);
}
