import type { Statement } from './statement.ts';

/** The server's TLS settings that are not empty, by name. Those that the role may not see are missing. */
export function sslSettings(): Statement<ReadonlyMap<string, string>> {
  return {
    verb: 'read the TLS settings',
    text: `
SELECT name, CASE name WHEN 'ssl_passphrase_command' THEN 'set' ELSE setting END AS setting
FROM pg_catalog.pg_settings
WHERE name IN ('ssl', 'ssl_cert_file', 'ssl_key_file', 'ssl_ca_file', 'ssl_passphrase_command') AND setting <> ''`,
    values: [],
    read: (rows) =>
      new Map((rows as readonly { name: string; setting: string }[]).map(({ name, setting }) => [name, setting])),
  };
}
