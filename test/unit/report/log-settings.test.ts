import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import type { Environment } from '../../../src/config/environment.ts';
import type { LogConfig } from '../../../src/config/sections/log.ts';
import { openLogFile } from '../../../src/report/log/log-file.ts';
import { createLogger, openLog, type Log } from '../../../src/report/log/log.ts';

let dir: string;
let output: string[];
const destination = { write: (line: string): void => void output.push(line) };
const patient = { timeout: 20_000 };
const textOf = (name: string): string => readFileSync(join(dir, name), 'utf8');

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'slotkeeper-unit-'));
  output = [];
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

function read(log: object, env: Environment = {}): LogConfig {
  const loaded = decodeAgentConfig(
    JSON.stringify({ scope: 'a', name: 'b', consul: {}, postgresql: { data_dir: '/d' }, log }),
    env,
  );
  if ('problems' in loaded) throw new Error(loaded.problems.map(({ what }) => what).join('; '));
  return loaded.config.log;
}

function fileLogger(log: object): Log['logger'] {
  const { logger, adopt } = openLog({ ...read(log), destination }, undefined, openLogFile);
  onTestFinished(() => adopt(read({})));
  return logger;
}

function lineOf(log: object, env: Environment = {}): string {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date(2026, 0, 2, 15, 4, 5, 6) });
  createLogger({ ...read(log, env), destination }).warn('100% password=x');
  return output.join('');
}

test.each([
  [{ dateformat: '', level: 'NOTSET' }, '2026-01-02 15:04:05,006 WARNING: 100% password=***'],
  [{ dateformat: '%c %f %%d' }, 'Fri Jan  2 15:04:05 2026 %f %d WARNING: 100% password=***'],
  [{ format: '%(asctime)s.%(msecs)03d', dateformat: '%d/%b %X' }, '02/Jan 15:04:05.006'],
  [{ format: '%(levelname)-8s|%(levelname)5.1s|%(levelno).1f%%' }, 'WARNING |    W|30.0%'],
  [{ format: '%(name)s[%(process)d]' }, `slotkeeper[${process.pid}]`],
])('%j', (log, line) => {
  expect(lineOf(log)).toBe(`${line}\n`);
});

test('PATRONI_LOGFORMAT overrides the file', () => {
  expect(lineOf({ format: '%(message)s' }, { PATRONI_LOGFORMAT: '<%(levelname)s>' })).toBe('<WARNING>\n');
});

test("JSON has Patroni's fields besides its own", () => {
  const log = {
    type: 'json',
    format: ['levelname', { asctime: '@t' }],
    dateformat: '%Y',
    static_fields: { app: 'db' },
  };
  expect(JSON.parse(lineOf(log))).toMatchObject({ levelname: 'WARNING', '@t': '2026', app: 'db', level: 'warn' });
});

test('a misspelled format is refused by name', () => {
  expect(() => read({ format: 'jsn' })).toThrow('log.format');
});

test.each([{ format: '%(mesage)s' }, { format: '%(message)d' }, { file_num: -1 }, { dateformat: '%V' }])(
  '%j is ignored with a warning, because release 0.1.0 accepted it',
  (log) => {
    expect(read(log)).toEqual(read({}));
    const file = { scope: 'shop', name: 'alpha', consul: {}, postgresql: { data_dir: '/srv/data' }, log };
    expect(decodeAgentConfig(JSON.stringify(file), {})).toMatchObject({
      config: { notes: [expect.stringContaining(`log.${Object.keys(log).join()}`)] },
    });
  },
);

test('files are rotated by size, and the oldest is deleted', async () => {
  const logger = fileLogger({ dir, file_num: 2, file_size: 4, mode: 0o660, format: '%(message)s' });
  for (const letter of 'abcdefg') logger.info(letter);
  await expect.poll(() => readdirSync(dir).sort().map(textOf), patient).toEqual(['g\n', 'e\nf\n', 'c\nd\n']);
  await expect.poll(() => statSync(join(dir, 'patroni.log')).mode & 0o777, patient).toBe(0o660);
  expect(output).toEqual([]);
});

test.each(['file_num', 'file_size'])('%s: 0 turns rotation off', async (name) => {
  writeFileSync(join(dir, 'patroni.log'), 'old\n');
  fileLogger({ dir, file_size: 1, [name]: 0, format: '%(message)s' }).info('new');
  await expect.poll(() => textOf('patroni.log'), patient).toBe('old\nnew\n');
});

test.each(['/dev/full', 'patroni.log'])('lines go to standard output if the file is a link to %s', async (target) => {
  symlinkSync(target, join(dir, 'patroni.log'));
  const logger = fileLogger({ dir, format: '%(message)s' });
  for (const letter of 'ab') logger.info(letter);
  await expect.poll(() => output, patient).toEqual([expect.stringContaining('log.dir'), 'a\n', 'b\n']);
});

test('a reload changes the pattern and the destination', async () => {
  const { logger, adopt } = openLog({ ...read({}), destination }, 'slotkeeper.log', openLogFile);
  adopt(read({ dir, format: '%(message)s!' }));
  logger.info('a');
  adopt(read({ format: '%(message)s?' }));
  logger.info('b');
  await expect.poll(() => textOf('slotkeeper.log'), patient).toBe('a!\n');
  expect(output).toEqual(['b?\n']);
});
