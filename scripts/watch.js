import { readdirSync, watch } from 'node:fs';
import { join } from 'node:path';
import { debounceTime, firstValueFrom, ReplaySubject } from 'rxjs';

/** An editor or `git checkout` writes several files in a row. */
const quietMs = 100;

/** Runs `work` now, and again after any file in the folders has changed. Ends only when `work` throws. */
export async function afterEachChange(folders, work) {
  for (;;) {
    const change$ = new ReplaySubject(1);
    // Not `recursive`: on Linux, Node.js 20 then watches each file, and loses one that an editor replaces.
    const watchers = folders.flatMap(withSubfolders).map((folder) => watch(folder, () => change$.next()));
    try {
      await work();
      await firstValueFrom(change$.pipe(debounceTime(quietMs)));
    } finally {
      for (const watcher of watchers) watcher.close();
    }
  }
}

function withSubfolders(folder) {
  const entries = readdirSync(folder, { withFileTypes: true, recursive: true });
  return [folder, ...entries.filter((entry) => entry.isDirectory()).map((entry) => join(entry.parentPath, entry.name))];
}
