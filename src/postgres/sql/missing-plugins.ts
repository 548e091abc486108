import * as z from 'zod';
import { type Statement, rowsOf } from '../connection/statement.ts';

/**
 * Which of these output plugins have no library where the server would look for it. A slot can be copied and advanced
 * without its plugin; only a consumer needs it, after the failover. Throws 42501 for a role that may not read that
 * folder.
 */
export function missingPlugins(plugins: readonly string[]): Statement<readonly string[]> {
  return {
    verb: 'check the libraries of output plugins',
    text: `
WITH library AS (SELECT setting AS folder FROM pg_catalog.pg_config() WHERE name = 'PKGLIBDIR')
SELECT plugin
FROM library, pg_catalog.json_array_elements_text($1::json) AS wanted(plugin)
WHERE NOT EXISTS (
  SELECT FROM pg_catalog.unnest(CASE
      WHEN plugin LIKE '%/%' THEN ARRAY['']
      ELSE pg_catalog.string_to_array(pg_catalog.current_setting('dynamic_library_path'), ':') END) AS path(folder),
    (VALUES (''), ('.so'), ('.dylib')) AS ending(text),
    LATERAL pg_catalog.pg_stat_file(pg_catalog.replace(
      CASE path.folder WHEN '' THEN '' ELSE path.folder || '/' END || plugin || ending.text, '$libdir', library.folder), true) AS file
  WHERE file.size IS NOT NULL)`,
    values: [JSON.stringify(plugins)],
    read: (rows) => rowsOf(z.object({ plugin: z.string() }))(rows).map(({ plugin }) => plugin),
  };
}
