// What remains to do on each host after `slotkeeper remove`. The scripts read the host's state file, so they undo only what its
// agent did. docs/remove.md has the same text.

import { reserveSetting } from '../../postgres/sql/wal-reserve.ts';
import { ownPrefix, sidePrefix, storedFiles } from '../../domain/stored-files.ts';
import { templatePrefix, walHolderName } from '../../domain/template.ts';

const { ledger, log, authentication, memberConf, upstream, pgpass, savedConfig, workingVersion } = storedFiles;

/**
 * A script is pasted into a login shell. The subshell stops at the first error without ending that shell, and begins only if
 * `psql` reaches the server of `PGDATA`.
 */
function guarded(script: string): string {
  return String.raw`(
set -e
[ "$(psql -XAtc 'SHOW data_directory')" -ef "$PGDATA" ] || { echo 'psql must reach the server of PGDATA' >&2; exit 1; }
PGDATA=$(cd "$PGDATA" && pwd)
${script}
)`;
}

/** After `ha: manage`: makes the server's configuration independent of slotkeeper's files. */
export const handBackScript = guarded(String.raw`conf=$(psql -XAtc 'SHOW config_file')
standby=$(psql -XAtc 'SELECT pg_is_in_recovery()')
cd "$(dirname "$conf")"
[ "$standby" = t ] || rm -f "$PGDATA/standby.signal"
for file in ${authentication.name} ${memberConf.name} ${upstream.name}; do
  if [ -e $file ]; then cat $file >> postgresql.conf; rm $file; fi
done
sed -i "/^include_if_exists '.*slotkeeper/d; /^# Written by slotkeeper/d" postgresql.conf
if [ -e "$PGDATA${pgpass.name}" ]; then cp -p "$PGDATA${pgpass.name}" "$PGDATA.pgpass"; sed -i 's/${pgpass.name}/.pgpass/' postgresql.conf; fi
rm -f ./*${workingVersion.name}
psql -XAtc 'SELECT pg_reload_conf()'`);

/**
 * Drops the copies that nothing advances any longer, resets the agent's settings, and deletes its files. A folder may hold
 * unarchived WAL. `stat` prints each slot's identity as `slot-identity.ts` does. A copy is dropped only if the state file has
 * that identity, so a later slot of the same name stays.
 */
export function cleanUpScript(otherFiles: readonly string[] = []): string {
  return guarded(String.raw`psql -X -v ON_ERROR_STOP=1 -v ids="$(stat -c %i-%.9W "$PGDATA"/pg_replslot/* 2>/dev/null | tr -d .)" <<'END'
DO $$ BEGIN IF EXISTS (SELECT FROM pg_file_settings WHERE sourcefile ~ 'slotkeeper[.a-z]*conf$' OR strpos(setting, '${pgpass.name}') > 0)
  THEN RAISE 'the server still uses files of ha: manage; run the hand-back script first'; END IF; END $$;
SELECT coalesce(pg_read_file('${ledger.name}', 0, 1e9::int, true), '{}') AS state \gset
SELECT slot_name, pg_drop_replication_slot(slot_name) FROM pg_replication_slots s
WHERE NOT active AND NOT to_jsonb(s) @> '{"synced": true}'
  AND (strpos(slot_name, '${templatePrefix}') = 1 OR slot_name = '${walHolderName}' OR pg_is_in_recovery() AND (
    :'state'::jsonb -> 'clusterSlots' ? slot_name
    OR :'state'::jsonb -> 'slots' @> jsonb_build_array(jsonb_build_object('name', slot_name, 'made', true)))
    AND (slot_type = 'physical' OR EXISTS (SELECT FROM jsonb_array_elements(:'state'::jsonb -> 'slots') known
      WHERE known ->> 'name' = slot_name AND strpos(:'ids', known ->> 'identity') > 0)));
SELECT 'ALTER SYSTEM RESET ' || name FROM pg_file_settings
WHERE sourcefile LIKE '%/postgresql.auto.conf' AND name <> 'primary_slot_name'
  AND (:'state'::jsonb -> 'settingsSet' ? name OR name = 'hot_standby_feedback' AND :'state'::jsonb @> '{"feedbackSet": true}')
  AND (name LIKE '%standby_slot%' OR NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical' AND pg_is_in_recovery())) \gexec
SELECT pg_reload_conf();
SELECT slot_name AS unused_slot, slot_type FROM pg_replication_slots WHERE NOT active;
SELECT name, setting FROM pg_file_settings WHERE name = '${reserveSetting}';
END
for file in "$PGDATA"/${ownPrefix}* "$PGDATA"${sidePrefix}*${otherFiles.map((name) => ` "$PGDATA/${name}"`).join('')}; do
  [ ! -f "$file" ] || [ "$file" = "$PGDATA/${log.name}" ] || rm "$file"
done`);
}

/** `mode`: how the agents ran. */
export function leavingSteps(mode: 'observe' | 'beside' | 'manage'): readonly string[] {
  // Patroni keeps a file of this name too.
  const cleanUp = cleanUpScript(mode === 'beside' ? [] : [savedConfig.name]);
  return [
    '',
    'Each standby still has copies of slots that nothing advances. They fill its disk, and stop VACUUM of the catalogs on the primary.',
    "Unless you start agents again, run this on every host while all standbys are streaming, as the server's user.",
    'PGDATA is the data directory, and psql must reach the local server as a superuser.',
    '',
    ...[...(mode === 'manage' ? [handBackScript] : []), cleanUp].flatMap((script) => script.split('\n')),
    '',
    'It lists the unused slots that it leaves. Drop those that no consumer or standby will use again.',
  ];
}
