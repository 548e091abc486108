import { allStoredFiles, isVersioned, type StoredFile, storedFiles } from '../../../src/domain/stored-files.ts';
import { markdownTable } from '../../../src/report/manual/markdown-table.ts';

/** Where the file is if the data directory also holds the configuration. */
export function pathOf(file: StoredFile, dataDir: string): string {
  const prefixes: Readonly<Record<StoredFile['place'], string>> = {
    data: `${dataDir}/`,
    config: `${dataDir}/`,
    suffix: `${dataDir}/*`,
    file_copy: `${dataDir}/${storedFiles.fileCopy.name}/`,
    wal: `${dataDir}/pg_wal/`,
    beside: dataDir,
    side: dataDir,
  };
  return prefixes[file.place] + file.name + (file.followedBy ?? '');
}

/** PostgreSQL's rule. `member-state.test.ts` compares it with a real backup. */
export function isInBackup(file: StoredFile): boolean {
  return !['wal', 'beside', 'side'].includes(file.place) && !file.name.startsWith('pgsql_tmp');
}

function nameCell(file: StoredFile): string {
  return `\`${pathOf(file, '<data_dir>').replace('<data_dir>/', '')}\``;
}

function formatCell(file: StoredFile): string {
  const words = {
    folder: 'folder',
    settings: 'settings',
    postgres: "PostgreSQL's",
    patroni: "Patroni's",
    text: 'text',
  };
  return isVersioned(file) ? 'JSON' : words[file.format];
}

function firstCells(file: StoredFile): readonly string[] {
  const endings = Object.entries(file.endings ?? {}).filter(([purpose]) => purpose !== 'draft');
  const names = [nameCell(file), ...endings.map(([, ending]) => `\`…${ending}\``)];
  return [names.join(', '), file.contents, formatCell(file)];
}

function fateCells(file: StoredFile): readonly string[] {
  const words = {
    deleted: 'deleted',
    restored: "this member's own",
    chosen: '[either](../docs/data-directory.md#rewind-and-reinit)',
    untouched: 'not cleaned up',
  };
  const { afterCopy } = 'afterCopy' in file ? file : storedFiles.fileCopy;
  const until = { deleted: 'yes, until a restore', deleted_by_bootstrap: 'yes, until a bootstrap' };
  const inBackup = file.place === 'data' && file.afterRestore !== undefined ? until[file.afterRestore] : 'yes';
  return [words[afterCopy], isInBackup(file) ? inBackup : 'no'];
}

const filesIn = (...places: readonly StoredFile['place'][]): readonly StoredFile[] =>
  allStoredFiles.filter(({ place }) => places.includes(place));

const columns = ['name', 'contents', 'format'];
const withFate = (files: readonly StoredFile[]): readonly string[] =>
  markdownTable(
    [...columns, 'after a rewind or a fresh copy', 'in a base backup'],
    files.map((file) => [...firstCells(file), ...fateCells(file)]),
  );

/** The tables of stored files, by page and heading. */
export const storedFileTables: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  'development/stored-files.md': {
    'In the data directory': withFate(filesIn('data', 'file_copy')),
    'With the configuration': withFate(filesIn('config', 'suffix')),
    'With the WAL': markdownTable(columns, filesIn('wal').map(firstCells)),
    'Beside the data directory': markdownTable(columns, filesIn('side', 'beside').map(firstCells)),
  },
  'docs/upgrade-slotkeeper.md': {
    Files: markdownTable(
      ['file', 'if its version is newer'],
      allStoredFiles.filter(isVersioned).map((file) => [nameCell(file), file.ifNewer]),
    ),
  },
};

/** The page with the first table below each of these headings replaced. */
export function withTables(page: string, tables: Readonly<Record<string, readonly string[]>>): string {
  return Object.entries(tables).reduce((text, [heading, lines]) => {
    const section = new RegExp(`(^#+ ${heading}\\n(?:(?![#|]).*\\n)*)(?:\\|.*\\n)+`, 'm');
    if (!section.test(text)) throw new Error(`there is no table below the heading "${heading}"`);
    return text.replace(section, (_, before: string) => `${before}${lines.join('\n')}\n`);
  }, page);
}
