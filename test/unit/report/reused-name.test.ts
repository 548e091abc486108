import { expect, test } from 'vitest';
import { slotHistoryLines } from '../../../src/commands/slots/slot-history.ts';
import { changeLines } from '../../../src/commands/status/history.ts';
import type { SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import type { Gap } from '../../../src/domain/slot.ts';
import { failoversSection } from '../../../src/report/page/failovers.ts';
import { describePromotion } from '../../../src/report/summaries/explain.ts';
import { lossText } from '../../../src/report/words/slots.ts';
import { aKey, someKeys } from '../../support/turns.ts';

const plain = { columns: null, colour: false };
const proved: Gap = { slot: 'app_a', from: 0x3000n, to: 0x4800n, why: 'it was recreated' };

function textsOf(gap: Gap): readonly string[] {
  const timestamp = '2026-01-02T03:04:05.000Z';
  const entry: SlotHistoryEntry = { timeline: 1, leader: 'alpha', timestamp, slots: [], gaps: [gap] };
  const keys = someKeys({ slotHistory: aKey([entry]) });
  return [
    lossText(gap),
    describePromotion(entry),
    slotHistoryLines([entry], plain).slice(3).join('\n'),
    changeLines(keys, plain).join('\n'),
    failoversSection(keys).text,
  ];
}

test('every report words a guess as a guess', () => {
  for (const text of textsOf({ ...proved, isGuess: true })) {
    expect(text).toMatch(/may have missed|possibly/);
    expect(text).not.toMatch(/lost|new snapshot|class="bad"/);
  }
});

test('no report words a proved loss as a guess', () => {
  for (const text of textsOf(proved)) expect(text).not.toMatch(/may have missed|possibly/);
});
