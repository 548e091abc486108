import { spawn } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';

const lines = 3_000;
/** Its child shares standard output, as the lifeline does under systemd. */
const program = `
  import { spawnSync } from 'node:child_process';
  import { createLogger } from ${JSON.stringify(new URL('../../../src/report/log/log.ts', import.meta.url).href)};
  const logger = createLogger({ level: 'info', format: 'json' });
  spawnSync('true', { stdio: 'inherit' });
  for (let line = 0; line < ${lines}; line += 1) logger.info('a line '.repeat(150));
  process.send('logged', () => process.disconnect());`;

test('logging does not wait for the reader of standard output, and reports the lines that it drops', async () => {
  const child = spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '--eval', program], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child, 'message');
  const written = (await text(child.stdout!)).trimEnd().split('\n');
  expect(written.at(-1)).toContain(`Dropped ${lines - (written.length - 1)} log lines`);
});
