// Installs the Debian packages that are named as arguments, if they are missing.

import process from 'node:process';
import { installPackages, missingPackages } from '../test/sandbox/install-debian.ts';

try {
  const missing = await missingPackages(process.argv.slice(2));
  if (missing.length > 0) await installPackages(missing, (line) => console.log(`slotkeeper: ${line}`));
} catch (error) {
  console.error(`slotkeeper: ${error instanceof Error ? error.message : String(error)}`);
  process.exitCode = 1;
}
