import { mkdir, mkdtemp, rm, symlink, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { wantedMember } from '../../../src/agent/plan/publish.ts';
import { restartAdvice } from '../../../src/agent/plan/restart-advice.ts';
import { type MemberProgress, progressInCluster } from '../../../src/cluster/rebuilding-members.ts';
import { progressIn } from '../../../src/commands/maintenance/reinit.ts';
import { progressDisplay, stagesDisplay } from '../../../src/commands/terminal/progress-display.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import {
  decodeUpgradeProgress,
  encodeUpgradeProgress,
  progressToJson,
} from '../../../src/consul/codec/progress-fields.ts';
import type { Action } from '../../../src/domain/action.ts';
import { type Measurements, progressFrom, withMeasurement } from '../../../src/domain/progress.ts';
import { copyMeter, measuredIn, withoutProgress } from '../../../src/manage/postgres/data/copy-progress.ts';
import { dataBytes } from '../../../src/manage/postgres/files/data-size.ts';
import { ownProgress } from '../../../src/manage/view/own-progress.ts';
import { amountText, progressEvents, progressText } from '../../../src/report/words/operations.ts';
import type { View } from '../../../src/turn/view.ts';
import { after, anActionFailure } from '../../support/situations.ts';
import { aKey, aMember, aView, nowWallMs, sessionOf, someKeys } from '../../support/turns.ts';

const mib = 2 ** 20;
const cloning: MemberProgress = {
  ...{ member: 'beta', operation: 'clone', source: 'alpha' },
  ...{ doneBytes: 400 * mib, totalBytes: 1_000 * mib, bytesPerSecond: 20 * mib },
};

describe('the output of pg_basebackup and pg_rewind', () => {
  test.each([
    '   0/4096 kB (0%), 0/1 tablespace\n1024/4096 kB (25%), 0/1 tablespace',
    '1024/4096 kB (25%) copied\r',
    '1024/4096 Ko (25 %), 0/1 tablespace\npg_basebackup: erreur : 3/4',
    '1024/4096 КБ (25%), табличное пространство 0/1',
  ])('is read by its numbers: %j', (output) => {
    expect(measuredIn(output)).toEqual({ doneBytes: mib, totalBytes: 4 * mib });
  });

  test('has no progress in a WAL position', () => {
    expect(measuredIn('pg_rewind: servers diverged at WAL location 0/3000000 on timeline 1')).toBeNull();
  });

  test('shows an error without the progress around it', () => {
    const progress = '1024/4096 kB (25%), 0/1 tablespace\n';
    expect(withoutProgress(`ablespace\n${progress.repeat(200)}error: disk full\n${progress.trim()}`)).toBe(
      'error: disk full',
    );
  });

  test('stands when it cannot be read any more, until another method is tried', async () => {
    const meter = copyMeter();
    const answers = [{ doneBytes: 5, totalBytes: 9 }];
    meter.measureBy(() => (answers.length > 0 ? Promise.resolve(answers.pop()!) : Promise.reject(new Error('closed'))));
    expect([(await meter.read()).doneBytes, (await meter.read()).doneBytes]).toEqual([5, 5]);
    meter.measureBy(() => Promise.resolve(null));
    expect(await meter.read()).toEqual({ doneBytes: 0, totalBytes: null });
  });
});

test('the size of a data directory has its own tablespaces, but neither WAL nor files without contents', async () => {
  const home = await mkdtemp(join(tmpdir(), 'slotkeeper-size-'));
  onTestFinished(() => rm(home, { recursive: true }));
  const files = {
    ...{
      'data/PG_VERSION': '18\n',
      'data/base/1/1259': 'x'.repeat(8_192),
      'data/pg_wal/0001': 'x',
      'data/base/1/2': '',
    },
    ...{ 'space/PG_18_2025/1/1': 'x'.repeat(16_384), 'space/PG_15_2022/1/1': 'x' },
  };
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(home, name)), { recursive: true });
    await writeFile(join(home, name), text);
  }
  await truncate(join(home, 'data/base/1/2'), 64 * mib);
  await mkdir(join(home, 'data/pg_tblspc'));
  await symlink(join(home, 'space'), join(home, 'data/pg_tblspc/16384'));
  expect(await dataBytes(join(home, 'data'))).toBe(3 + 8_192 + 16_384);
  expect(await dataBytes(join(home, 'missing'))).toBe(0);
});

describe('the text', () => {
  /** After one measurement a second, each in MB. */
  function textAfter(done: readonly number[], total: number | null = 1_000): string {
    const totalBytes = total === null ? null : total * mib;
    const measurements = done.reduce<Measurements>(
      (before, one, second) => withMeasurement(before, { doneBytes: one * mib, totalBytes }, second * 1_000),
      [],
    );
    return amountText(progressFrom('clone', null, measurements));
  }

  test.each([
    [[0], null, 'preparing'],
    [[100], 1_000, '100 MB of 1000 MB (10%)'],
    [[0, 0, 0, 100, 200], 1_000, '200 MB of 1000 MB (20%), 100 MB/s, about 8 s left'],
    [[100, 200], null, '200 MB, 100 MB/s'],
    [[100, 100], 1_000, '100 MB of 1000 MB (10%), 0 B/s'],
    [[500, 900, 10, 20], 1_000, '20 MB of 1000 MB (2%), 10 MB/s, about 98 s left'],
    [[900, 1_010], 1_000, '1010 MB of 1010 MB (100%), finishing'],
  ])('of %j MB of %j is: %s', (done, total, text) => expect(textAfter(done, total)).toBe(text));

  test('follows the recent rate', () => {
    expect(textAfter([1, ...Array.from({ length: 40 }, (_, second) => 500 + second)])).toContain(', 1 MB/s, ');
  });
});

describe('an agent that clones', () => {
  const source = { member: 'alpha', host: 'alpha', port: 5_432 };
  const action = { kind: 'clone', source, url: 'postgres://alpha/postgres' } as Action;
  const started = after(aView('beta'), [{ kind: 'started', action }]);
  const measured = (view: View, second: number): View =>
    after(view, [{ kind: 'progress', measured: { doneBytes: second * mib, totalBytes: 9_000 * mib } }], 1_000);

  test('publishes its progress until the action ends', () => {
    const view = measured(measured(started, 1), 2);
    const member = decodeMember(encodeMember(wantedMember(view, [])), (place) => expect.fail(place));
    expect(member?.extras?.progress).toEqual({
      ...{ operation: 'clone', source: 'alpha', doneBytes: 2 * mib, totalBytes: 9_000 * mib, bytesPerSecond: mib },
    });
    const outcome = { kind: 'failed', action, failure: anActionFailure(), startedAtMs: 0, endedAtMs: 0 } as const;
    expect(ownProgress(measured(after(view, [{ kind: 'outcome', outcome }]), 3))).toBeNull();
  });

  test('logs ever more rarely', () => {
    const logged: number[] = [];
    for (let second = 1, view = started; second <= 1_800; second += 1) {
      const next = measured(view, second);
      if (progressEvents(view, next).length > 0) logged.push(second);
      view = next;
    }
    expect(logged).toEqual([10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1_200, 1_800]);
  });

  test.each(['creating replica', 'running pg_rewind'])('is not to be restarted: %s', (state) => {
    const members = new Map(someKeys().members).set('beta', aKey(aMember('beta', { state }), { session: 'b' }));
    expect(restartAdvice(someKeys({ members }), 'beta')).toEqual({ may: 'no', why: 'its data is being copied' });
  });

  test('tells reinit --wait', () => {
    const { member, ...amount } = cloning;
    const status = JSON.stringify({
      state: 'creating replica',
      member,
      slotkeeper: { progress: progressToJson(amount) },
    });
    expect(progressIn(status)).toEqual({ kind: 'under_way', amount });
  });

  test('reinit --wait reports why a complete copy is not started', () => {
    const holding = (subject: string, code = 'history_missing'): string =>
      JSON.stringify({ state: 'creating replica', slotkeeper: { holds: [{ subject, code, why: 'no history' }] } });
    expect(progressIn(holding('server'))).toEqual({ kind: 'stuck', why: 'no history' });
    expect(progressIn(holding('reinitialize', 'disk_not_looked_at'))).toEqual({ kind: 'under_way' });
    expect(progressIn(holding('slot orders'))).toEqual({ kind: 'under_way' });
  });

  test('reinit --wait expects no retry from an agent that leaves its server stopped during a pause', () => {
    const holds = [{ subject: 'server', code: 'down_in_pause', why: 'paused' }];
    const status = JSON.stringify({ state: 'stopped', slotkeeper: { holds } });
    expect(progressIn(status)).toEqual({ kind: 'left_stopped', why: 'paused' });
  });

  test('reinit --wait does not take a server that runs on its former data for the copy', () => {
    const running = (holds: readonly object[]): string => JSON.stringify({ state: 'running', slotkeeper: { holds } });
    expect(progressIn(running([{ subject: 'reinitialize', why: 'no leader' }]))).toEqual({
      kind: 'stuck',
      why: 'no leader',
    });
    expect(progressIn(running([{ subject: 'slot orders', why: 'in use' }]))).toEqual({ kind: 'done' });
  });
});

test('a bootstrap shows the stages of a restore, each with its own rate, and nothing else', () => {
  let view = after(aView('beta'), [{ kind: 'started', action: { kind: 'bootstrap' } as Action }]);
  const stages = [undefined, 'restore', 'restore', 'replay', undefined] as const;
  const shown = stages.map((operation, second) => {
    const measured = { doneBytes: second * mib, totalBytes: 10 * mib, ...(operation && { operation }) };
    view = after(view, [{ kind: 'progress', measured }], 1_000);
    const progress = ownProgress(view);
    return progress && progressText({ ...progress, member: 'beta' });
  });
  expect(shown).toEqual([
    null,
    'Restoring beta: 1 MB of 10 MB (10%)',
    'Restoring beta: 2 MB of 10 MB (20%), 1 MB/s, about 8 s left',
    'Replaying WAL on beta: 3 MB of 10 MB (30%)',
    null,
  ]);
});

test('an upgrade is shown only while its command holds the leader key', () => {
  const text = encodeUpgradeProgress({ ...cloning, operation: 'upgrade', source: null, atWallMs: nowWallMs });
  const value = decodeUpgradeProgress(text, (place) => expect.fail(place))!;
  const shown = (session: string): readonly string[] =>
    progressInCluster(someKeys({ upgradeProgress: aKey(value, { session }) })).map(progressText);
  expect(shown(sessionOf('alpha'))).toEqual([
    'Upgrading alpha: 400 MB of 1000 MB (40%), 20 MB/s, about 30 s left (as of 03:04:05 UTC)',
  ]);
  expect(shown('of a command that was killed')).toEqual([]);
});

describe('a command', () => {
  function screen(columns: number | null, env: Terminal['env'] = {}) {
    const [out, err]: [string[], string[]] = [[], []];
    const terminal: Terminal = {
      ...{ out: (line) => void out.push(line), err: (line) => void err.push(line), columns, colour: false, env },
      ...{ onHangup: () => undefined, stop: new AbortController().signal, confirm: null },
      readInput: () => Promise.resolve(''),
    };
    return { terminal, out, err };
  }

  function shownDuring(seconds: number, columns: number | null, env: Terminal['env'] = {}) {
    const { terminal, out, err } = screen(columns, env);
    const show = progressDisplay(terminal);
    for (let second = 1; second <= seconds; second += 1) show(cloning, second * 1_000);
    return { out, err };
  }

  test('draws a bar over the last one on a terminal', () => {
    const bar = '[#########---------------] 400 MB of 1000 MB (40%), 20 MB/s, about 30 s left';
    expect(shownDuring(2, 80)).toEqual({ out: [bar, `\u001b[A\r\u001b[K${bar}`], err: [] });
    expect(shownDuring(1, 24).out).toEqual(['400 MB of 1000 MB (40%)']);
  });

  test('gives each stage a heading and a bar of its own', () => {
    const { terminal, out } = screen(24);
    const show = stagesDisplay(terminal);
    for (const operation of [null, 'replay', 'decode', null] as const)
      show(operation && { ...cloning, operation, source: null }, 1_000);
    const [bar, done] = ['400 MB of 1000 MB (40%)', '\u001b[A\r\u001b[Kdone'];
    expect(out).toEqual(['Replaying WAL on beta', bar, done, 'Testing the slots of beta', bar, done]);
  });

  test.each([
    [null, {}],
    [80, { TERM: 'dumb' }],
  ])('prints occasional lines elsewhere: %j %j', (columns, env) => {
    const line = 'Cloning beta from alpha: 400 MB of 1000 MB (40%), 20 MB/s, about 30 s left';
    expect(shownDuring(81, columns, env)).toEqual({ out: [], err: [line, line, line] });
  });
});
