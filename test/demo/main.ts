import yargs from 'yargs';
import { describeError } from '../../src/base/errors.ts';
import { runDemo } from './demo.ts';

// `npm run demo`: done only when nothing was lost.
const program = yargs(process.argv.slice(2))
  .scriptName('npm run demo --')
  .usage(
    '$0\n\nStarts Consul, three servers and their agents on this machine, and verifies that a failover loses no row.',
  )
  .option('ha', {
    choices: ['observe', 'manage'] as const,
    default: 'observe' as const,
    describe: 'The mode of the agents',
  })
  .option('json', { type: 'boolean', default: false, describe: 'Print JSON' })
  .option('keep', { type: 'boolean', default: false, describe: 'Leave the cluster running at the end' })
  .option('rows-per-second', { type: 'number', default: 200, describe: 'Rows to write per second' })
  .option('major', { type: 'number', describe: 'PostgreSQL major version (default: the newest at hand)' })
  .strict()
  .help();
const { ha, json, keep, major, rowsPerSecond } = await program.parseAsync();
try {
  const options = { ha, json, keep, rowsPerSecond, output: process.stdout };
  const { ok } = await runDemo(major === undefined ? options : { ...options, major });
  process.exitCode = ok ? 0 : 1;
} catch (error) {
  console.error(describeError(error));
  process.exitCode = 1;
}
