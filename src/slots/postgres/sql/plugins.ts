import * as z from 'zod';
import { nothing, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import { literal } from '../../../postgres/sql/quote.ts';

const library = z.object({ plugin: z.string(), path: z.string(), changed: z.string() });

export type PluginLibrary = z.infer<typeof library>;

/**
 * The libraries of those output plugins that have one where the server would look for it. A slot can be advanced without its
 * plugin; only a consumer needs it, after the failover. Throws 42501 for a role that may not read that folder.
 */
export function pluginLibraries(plugins: readonly string[]): Statement<readonly PluginLibrary[]> {
  return {
    verb: 'check the libraries of output plugins',
    text: `
WITH library AS (SELECT setting AS folder FROM pg_catalog.pg_config() WHERE name = 'PKGLIBDIR')
SELECT plugin, found.path, found.changed
FROM library, pg_catalog.json_array_elements_text($1::json) AS wanted(plugin), LATERAL (
  SELECT candidate.path, pg_catalog.concat_ws(' ', file.size, file.change) AS changed
  FROM pg_catalog.unnest(CASE
      WHEN plugin LIKE '%/%' THEN ARRAY['']
      ELSE pg_catalog.string_to_array(pg_catalog.current_setting('dynamic_library_path'), ':') END) WITH ORDINALITY AS place(folder),
    (VALUES (''), ('.so'), ('.dylib')) AS ending(text),
    LATERAL pg_catalog.replace(
      CASE place.folder WHEN '' THEN '' ELSE place.folder || '/' END || plugin || ending.text, '$libdir', library.folder) AS candidate(path),
    LATERAL pg_catalog.pg_stat_file(candidate.path, true) AS file
  WHERE NOT file.isdir
  ORDER BY place.ordinality
  LIMIT 1) found`,
    values: [JSON.stringify(plugins)],
    read: rowsOf(library),
  };
}

/** Needs a superuser. The library stays in the session. */
export function loadLibrary(plugin: string): Statement<null> {
  return { verb: `load the output plugin ${plugin}`, text: `LOAD ${literal(plugin)}`, values: [], read: nothing };
}
