import * as z from 'zod';
import { formatLsn, type Lsn } from '../../../domain/lsn.ts';
import { rowsOf, type Statement } from '../../../postgres/connection/statement.ts';
import { identifier } from '../../../postgres/sql/quote.ts';

/** An output plugin whose messages can be told apart, with its options. */
export type Decoder =
  { readonly plugin: 'test_decoding' } | { readonly plugin: 'pgoutput'; readonly publications: readonly string[] };

/** What a consumer gets for one transaction, or for one message outside a transaction. */
export interface TransactionDigest {
  /** The end of its last record. */
  readonly lsn: Lsn;
  readonly xid: number;
  readonly changes: number;
  /** Depends on every byte of its messages and on their order. */
  readonly digest: string;
}

const row = z.object({
  lsn: z.string().transform(BigInt),
  xid: z.string().transform(Number),
  changes: z.number(),
  digest: z.string(),
});

/**
 * The kind of a message. `frame` and `commit` surround the changes of a transaction. `last` is a change that ends one, or
 * stands alone. `row` is a change that is read with the latest `relation` of its table.
 */
const kinds: Readonly<Record<Decoder['plugin'], string>> = {
  test_decoding: `CASE
    WHEN head LIKE 'table %' THEN 'change'
    WHEN head LIKE 'BEGIN%' THEN 'frame'
    WHEN head LIKE '% PREPARED %' OR head LIKE 'PREPARE %' OR head LIKE 'message: transactional: 0%' THEN 'last'
    WHEN head LIKE 'COMMIT%' THEN 'commit'
    ELSE 'change' END`,
  pgoutput: `CASE
    WHEN substr(head, 1, 1) IN ('I', 'U', 'D') THEN 'row'
    WHEN substr(head, 1, 1) IN ('B', 'b', 'O') THEN 'frame'
    WHEN substr(head, 1, 1) = 'C' THEN 'commit'
    WHEN substr(head, 1, 1) IN ('P', 'K', 'r') OR substr(head, 1, 2) = '\\x4d00' THEN 'last'
    WHEN substr(head, 1, 1) IN ('R', 'Y') THEN 'relation'
    ELSE 'change' END`,
};

/** With `skip-empty-xacts`, older releases of test_decoding print no commit for a transaction that has only a message. */
function optionsOf(decoder: Decoder): readonly string[] {
  return decoder.plugin === 'pgoutput'
    ? ['proto_version', '1', 'messages', 'on', 'publication_names', decoder.publications.map(identifier).join(',')]
    : ['skip-empty-xacts', 'off', 'include-timestamp', 'on'];
}

/**
 * Decodes a slot up to the first record that ends at or after `upTo`; `get` also advances it. The server computes the digests,
 * so no row data leaves it. pgoutput describes a table again whenever its cache was reset, which differs between servers. So a
 * description does not count where it is sent, but as a part of each row that relies on it.
 */
export function decodeDigests(
  slot: string,
  decoder: Decoder,
  upTo: Lsn,
  mode: 'get' | 'peek' = 'get',
): Statement<readonly TransactionDigest[]> {
  return {
    verb: 'decode',
    text: `
WITH decoded AS (
  SELECT n, lsn, xid, sha256(data) AS hash, ${kinds[decoder.plugin]} AS kind, substr(head, 1, 1) = 'Y' AS is_type,
    substr(head, 2, 4) AS relation
  FROM pg_catalog.pg_logical_slot_${mode}_binary_changes($1::name, $2::pg_lsn, NULL,
      VARIADIC ARRAY(SELECT pg_catalog.json_array_elements_text($3::json))) WITH ORDINALITY AS d(lsn, xid, data, n),
    LATERAL (SELECT substr(data, 1, 25) AS head) AS h
), numbered AS (
  SELECT n, lsn, xid, hash, kind,
    count(*) FILTER (WHERE kind IN ('commit', 'last'))
      OVER (ORDER BY n ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS unit,
    max(lpad(n::text, 19, '0') || encode(hash, 'hex') COLLATE "C") FILTER (WHERE kind = 'relation')
      OVER (PARTITION BY relation ORDER BY n) AS description
  FROM decoded WHERE NOT is_type
), placed AS (
  SELECT unit, lsn, xid, kind, sha256(int8send(row_number() OVER (PARTITION BY unit ORDER BY n)) || hash ||
    CASE WHEN kind = 'row' THEN decode(coalesce(substr(description, 20), ''), 'hex') ELSE '' END) AS hash
  FROM numbered WHERE kind <> 'relation'
)
SELECT (max(lsn - '0/0') FILTER (WHERE kind IN ('commit', 'last')))::text AS lsn,
  max(xid::text) FILTER (WHERE kind IN ('commit', 'last')) AS xid,
  (count(*) FILTER (WHERE kind NOT IN ('frame', 'commit')))::int AS changes,
  sum(('x' || encode(substr(hash, 1, 8), 'hex'))::bit(64)::bigint)::text AS digest
FROM placed GROUP BY unit
HAVING bool_or(kind NOT IN ('frame', 'commit'))
ORDER BY unit`,
    values: [slot, formatLsn(upTo), JSON.stringify(optionsOf(decoder))],
    read: rowsOf(row),
  };
}
