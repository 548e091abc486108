import * as z from 'zod';
import { nothing, oneRow, rowsOf, type Statement } from '../../../postgres/connection/statement.ts';

/** `name` is qualified and quoted. `library`: as its output function names it. */
const libraryType = z.object({ oid: z.string(), name: z.string(), library: z.string() });

export type LibraryType = z.infer<typeof libraryType>;

/**
 * The columns of logged tables whose values are printed by a function of a loadable library. `base` is the type with that function. A
 * column may contain it through arrays, domains, ranges and composite types, all of which `pg_depend` records.
 */
const columnsOfLibraries = `
WITH RECURSIVE container(base, type) AS (
  SELECT t.oid, t.oid
  FROM pg_catalog.pg_type t JOIN pg_catalog.pg_proc p ON p.oid = t.typoutput
  WHERE p.probin IS NOT NULL AND t.typtype = 'b'
  UNION
  SELECT container.base, coalesce(c.reltype, d.objid)
  FROM container
  JOIN pg_catalog.pg_depend d ON d.refclassid = 'pg_catalog.pg_type'::regclass AND d.refobjid = container.type
  LEFT JOIN pg_catalog.pg_class c ON d.classid = 'pg_catalog.pg_class'::regclass AND c.oid = d.objid AND d.objsubid > 0
  WHERE d.classid = 'pg_catalog.pg_type'::regclass OR c.oid IS NOT NULL),
used AS (
  SELECT container.base, c.relnamespace, c.relname, a.attname
  FROM container
  JOIN pg_catalog.pg_depend d ON d.refclassid = 'pg_catalog.pg_type'::regclass AND d.refobjid = container.type
    AND d.classid = 'pg_catalog.pg_class'::regclass
  JOIN pg_catalog.pg_class c ON c.oid = d.objid AND c.relkind IN ('r', 'p') AND c.relpersistence = 'p'
  JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = d.objsubid AND a.atttypid = container.type)`;

/** The types of this database that a consumer's session needs a library for. It reads only catalogs. */
export function libraryTypes(): Statement<readonly LibraryType[]> {
  return {
    verb: 'list the types that need a library',
    text: `${columnsOfLibraries}
SELECT t.oid::text AS oid, pg_catalog.format_type(t.oid, NULL) AS name, p.probin AS library
FROM pg_catalog.pg_type t JOIN pg_catalog.pg_proc p ON p.oid = t.typoutput
WHERE t.oid IN (SELECT base FROM used)
ORDER BY name`,
    values: [],
    read: rowsOf(libraryType),
  };
}

/** Makes the server look up the type's functions, as for a consumer. The library stays in the session. */
export function printNull({ name }: LibraryType): Statement<null> {
  return { verb: `print a value of type ${name}`, text: `SELECT NULL::${name}`, values: [], read: nothing };
}

/** Whether a publication includes a column with this type. `attnames` exists from PostgreSQL 15 on. */
export function isTypePublished({ oid }: LibraryType): Statement<boolean> {
  return {
    verb: 'check whether a type is published',
    text: `${columnsOfLibraries}
SELECT EXISTS (
  SELECT FROM used
  JOIN pg_catalog.pg_namespace n ON n.oid = used.relnamespace
  JOIN pg_catalog.pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = used.relname
  WHERE used.base = $1::oid AND coalesce((pg_catalog.to_jsonb(p) -> 'attnames') ? used.attname::text, true)) AS found`,
    values: [oid],
    read: (rows) => oneRow(z.object({ found: z.boolean() }))(rows).found,
  };
}
