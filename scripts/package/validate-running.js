// validate-running.js PID: checks that the installed release could take over from that running agent. A drop-in of the unit may
// have changed the user, the arguments and the environment, so they are taken from the process.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';

const proc = join('/proc', process.argv[2]);
const listIn = (name) => readFileSync(join(proc, name), 'utf8').split('\0').slice(0, -1);

const words = listIn('cmdline');
const program = words.findIndex((word) => basename(word) === 'bin.js');
if (program < 0) {
  // A wrapper may give the agent settings that cannot be seen here.
  process.stderr.write('slotkeeper: the unit runs the agent through another program, so its file was not checked\n');
} else {
  const env = Object.fromEntries(listIn('environ').map((entry) => entry.split(/=(.*)/s, 2)));
  const status = readFileSync(join(proc, 'status'), 'utf8');
  const idsOf = (field) => (new RegExp(`^${field}:.*`, 'm').exec(status)[0].match(/\d+/g) ?? []).map(Number);
  process.chdir(join(proc, 'cwd'));
  process.setgroups(idsOf('Groups'));
  process.setgid(idsOf('Gid')[0]);
  process.setuid(idsOf('Uid')[0]);
  const args = [
    join(import.meta.dirname, 'dist', 'bin.js'),
    ...words.slice(program + 1),
    '--validate-config',
    '--replace',
  ];
  const stdio = ['ignore', 'ignore', 'inherit'];
  process.exitCode = spawnSync(process.execPath, args, { env, stdio, timeout: 60_000 }).status ?? 1;
}
