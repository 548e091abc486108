import { describe, expect, test } from 'vitest';
import { assess } from '../../../src/cluster/assessment.ts';
import { findingOf } from '../../../src/commands/doctor/checkup.ts';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import { fixBelow, repeatsLoss, repeatsOutlook } from '../../../src/commands/status/repeats.ts';
import { checkResult } from '../../../src/commands/status/status-check.ts';
import { statusLines } from '../../../src/commands/status/status.ts';
import { verdictsInWords } from '../../../src/domain/check.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import type { Verdict } from '../../../src/domain/slot.ts';
import { aKey, aLogicalReport, aMember, aStatus, because, sessionOf, someKeys } from '../../support/turns.ts';

/** `alpha` leads, and `beta` says this of the slot `orders`. */
function keysWith(verdict: Verdict, over: Partial<ClusterKeys> = {}): ClusterKeys {
  const member = (name: string) => {
    const { extras, ...rest } = aMember(name);
    const slots = new Map([['orders', { slot: 'orders', type: 'logical', verdict, position: 0x3000n } as const]]);
    return aKey({ ...rest, slots, extras: { ...extras!, candidacy: { unfit: null } } }, { session: sessionOf(name) });
  };
  return someKeys({ members: new Map(['alpha', 'beta'].map((name) => [name, member(name)])), ...over });
}

const notReady: Verdict = { kind: 'not_ready', reason: because('it | waits') };
const lost = new Map([['audit', { from: 1n, why: 'it was dropped', atWallMs: 0 }]]);
const status = aStatus();

test.for<[string, ClusterKeys, string, string]>([
  ['every slot survives', keysWith({ kind: 'ready' }), 'ok', 'slot orders survives'],
  ['a slot would be lost', keysWith(notReady), 'warning', 'orders might miss changes'],
  ['nobody leads', keysWith({ kind: 'ready' }, { leader: null }), 'critical', 'There is no leader'],
  ['there is no standby', someKeys({ members: new Map() }), 'critical', 'no standby can be promoted'],
  [
    'a slot is lost already',
    keysWith({ kind: 'ready' }, { status: aKey({ ...status, extras: { ...status.extras!, lost } }) }),
    'critical',
    'audit: its consumer cannot get the changes since 0/1 (it was dropped)',
  ],
])('status --check: %s', ([, keys, health, text]) => {
  expect(checkResult(keys)).toMatchObject({ health, text: expect.stringContaining(text) as string });
});

describe('status', () => {
  const names = Array.from({ length: 30 }, (_, at) => `t_${at}`);
  const keys = keysWith(notReady);
  const { members } = summarize('demo', keys, []);
  const fix = `slotkeeper edit-config --set 'slots.orders={"type":"logical","database":"shop","plugin":"pgoutput"}'`;
  const wrong = [
    { member: 'beta', subject: 'server', state: 'error', found: `${'long '.repeat(30)}text`, fix: 'see its log' },
    { member: null, subject: 'slot', state: 'warning', found: 'is not protected', fix: `\`${fix}\`` },
  ] as const;

  test('begins with the summary and the sentence, then has all problems with their fixes, then members and slots', () => {
    const [worst, cost, action, ...lines] = statusLines({ keys, wrong, members }, { columns: null, colour: false });
    expect(worst).toBe('orders might miss changes in a failover to beta: it | waits.');
    expect([cost, action]).toEqual([
      'A failover to beta would endanger slot orders.',
      'The hint below says what to do.',
    ]);
    expect(lines[0]).toMatch(/^If the primary \(alpha\) died now: beta takes over/);
    expect(lines[1]).toBe('Health: WARNING');
    expect(lines[2]).toMatch(/^! beta: server: long long/);
    expect(lines.slice(3, 6)).toEqual(['  hint: see its log', '! cluster: slot: is not protected', `  hint: ${fix}`]);
    expect(lines.find((line) => line.startsWith('| beta '))).toContain('takes over');
    expect(lines.find((line) => line.startsWith('| orders '))).toMatch(/may miss changes +\| beta: it \| waits/);
  });

  test('has one entry for a problem of many slots, and another for a different cause', () => {
    const retains = (about: string, size: string, advice: string) =>
      findingOf('alpha', {
        code: 'slot_retains_wal',
        subject: about,
        severity: 'warning',
        what: `the slot ${about} retains ${size} of WAL`,
        fix: advice,
      });
    const many = names.map((name, at) => retains(name, at === 0 ? '2.5 GB' : `${900 - at} MB`, `drop '${name}'`));
    const other = retains('orders', '3 GB', 'end the transaction');
    const lines = statusLines({ keys, wrong: [...many, other], members }, { columns: null, colour: false });
    expect(lines.filter((line) => /^(!| {2}hint:) /.test(line))).toEqual([
      '! alpha: slot_retains_wal: the slot t_0 retains 2.5 GB of WAL. Likewise t_1, t_2, t_3, t_4, t_5 and 24 more. ' +
        'The hint is for t_0; `slotkeeper status --json` has one for each.',
      "  hint: drop 't_0'",
      '! alpha: slot_retains_wal: the slot orders retains 3 GB of WAL',
      '  hint: end the transaction',
    ]);
  });

  test("states a member's reason once for all slots that have it", () => {
    const verdicts = names.map((slot) => ({ slot, type: 'logical', verdict: notReady, position: null }) as const);
    expect(verdictsInWords(verdicts)).toBe(
      '0 of 30 slots ready; t_0: not ready (it | waits), likewise t_1, t_2, t_3, t_4, t_5 and 24 more',
    );
  });

  test('has one row for slots that are at risk for the same reason', () => {
    const positions = new Map(names.map((name) => [name, 0x3000n]));
    const logical = new Map(names.map((name) => [name, aLogicalReport()]));
    const many = { ...keys, status: aKey({ ...status, slots: positions, extras: { ...status.extras!, logical } }) };
    const lines = statusLines({ keys: many, wrong: [], members }, { columns: null, colour: false });
    expect(lines.filter((line) => line.startsWith('| t_'))).toEqual([expect.stringContaining(' and 27 more ')]);
  });

  test('fits into the terminal, but for a command that is to be copied', () => {
    const linesAt = (columns: number | null) => statusLines({ keys, wrong, members }, { columns, colour: false });
    expect(linesAt(80).filter((line) => line.length > 80)).toEqual([`  hint: ${fix}`]);
    expect(linesAt(300)).toEqual(linesAt(null));
  });

  test("omits a member's concern about slots if the table or a loss says the same", () => {
    const ofSlots = (of: ClusterKeys) => assess(of).concerns.filter(({ subject }) => subject === 'slots');
    // The table has the standby's verdict, but not the leader's.
    expect(ofSlots(keys).map((concern) => [concern.member, repeatsOutlook(keys, concern)])).toEqual([
      ['alpha', false],
      ['beta', true],
    ]);
    expect(ofSlots(keys).some((concern) => repeatsLoss(keys, concern))).toBe(false);
    const extras = { ...status.extras!, lost: new Map([['orders', lost.get('audit')!]]) };
    const afterLoss = keysWith({ kind: 'lost', reason: because('gone') }, { status: aKey({ ...status, extras }) });
    expect(ofSlots(afterLoss).map((concern) => repeatsLoss(afterLoss, concern))).toEqual([true, true]);
  });

  test("does not repeat the headline's command", () => {
    const headline = 'Slot own would be lost. Hint: `slotkeeper resume`.';
    expect(fixBelow(headline, '`slotkeeper resume`')).toBeNull();
    expect(fixBelow(headline, '`slotkeeper resume` (once), or `x`')).toBe('the command above (once), or `x`');
    expect(fixBelow('Hint: wait, or run `slotkeeper resume`.', 'first run `slotkeeper resume`')).toBe(
      'first run the command above',
    );
  });
});
