// Makes sure that there are servers to run on: finds what is on this machine and fetches the rest into the cache.

import process from 'node:process';
import { BinaryNotFound } from '../test/sandbox/binaries.ts';
import { findConsul, findPostgres } from '../test/sandbox/locate.ts';
import { isStrict } from '../test/support/extent.ts';
import { managedMajors, postgresMajors } from '../test/support/majors.ts';

const say = (line: string): void => console.log(`slotkeeper: ${line}`);

const given = process.argv.slice(2).map(Number);
const majors = given.length > 0 ? given : new Set([...postgresMajors(), ...(isStrict ? managedMajors() : [])]);
try {
  const consul = await findConsul(say);
  say(`Consul ${consul.version}: ${consul.file} (${consul.source})`);
  for (const major of majors) {
    const postgres = await findPostgres(major, say);
    say(`PostgreSQL ${postgres.version}: ${postgres.binDir} (${postgres.source})`);
    if (postgres.source !== 'npm') continue;
    say(
      'this is a third-party build without pg_basebackup and pg_rewind; install PostgreSQL or micromamba for a complete one',
    );
    if (isStrict) process.exitCode = 1;
  }
} catch (error) {
  if (!(error instanceof BinaryNotFound)) throw error;
  console.error(`slotkeeper: ${error.message}`);
  process.exitCode = 1;
}
