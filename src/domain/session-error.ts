/** A file is missing, unreadable or damaged, or the server has failed internally. No setting of a session causes these. */
export function isAboutFiles(sqlstate: string | null | undefined): boolean {
  return /^(58|XX|42809)/.test(sqlstate ?? '');
}

/** The role, its password or `pg_hba.conf` does not permit it. PostgreSQL also uses 42501 for a file that it may not open. */
export function isMissingRight(sqlstate: string | null | undefined): boolean {
  return /^(28|42501)/.test(sqlstate ?? '');
}
