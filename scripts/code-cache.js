// Writes the code cache of a built program, for the Node.js that runs this script: node scripts/code-cache.js DIST

import { join } from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';

const { loadBundle } = await import(pathToFileURL(join(process.argv[2], 'bundle.js')).href);
await loadBundle().saveCache();
