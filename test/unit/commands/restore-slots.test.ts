import { describe, expect, it } from 'vitest';
import { restoredLines } from '../../../src/commands/backup/restore-slots.ts';
import { plain } from './some-cluster.ts';

const end = 0xc00_01f0n;
const lines = (restored: Partial<Parameters<typeof restoredLines>[0]>): string =>
  restoredLines(
    { end, notedAt: 0xbff_0000n, isCurrent: true, slots: [], consumersAt: 0x2f00_0000n, archives: true, ...restored },
    plain,
  ).join('\n');

describe('restore-slots', () => {
  it('shows where each consumer goes on, what a lost one misses, and what the original had besides', () => {
    const said = lines({
      slots: [
        { slot: 'audit', position: 0xa00_12e8n, waiting: null, why: 'the WAL from 0/A000000 on is nowhere' },
        { slot: 'orders', position: 0xb00_0000n, waiting: 212, why: null },
      ],
    });
    expect(said).toMatch(/audit.*changes from 0\/A0012E8 to 0\/C0001F0.*: the WAL from 0\/A000000 on is nowhere/);
    expect(said).toMatch(/orders .*0\/B000000 .*212 .*nothing/);
    expect(said).toMatch(/may have changes from 0\/C0001F0 to 0\/2F000000/);
  });

  it('does not take "nobody has written it down" for "none"', () => {
    expect(lines({})).toContain('At 0/BFF0000, an agent recorded that there were no slots.');
    expect(lines({ notedAt: null, isCurrent: false })).toContain('they are lost');
  });

  it('does not take an old list for a whole one', () => {
    expect(lines({})).not.toContain('unknown');
    expect(lines({ isCurrent: false })).toContain('Slots created after 0/BFF0000 are unknown and lost.');
  });

  it('says nothing of consumers that are behind', () => {
    expect(lines({ consumersAt: 1n })).not.toContain('Consumers');
  });

  it('warns of an archive that the original may have, too', () => {
    expect(lines({})).toContain('a different archive');
    expect(lines({ archives: false })).not.toContain('archive');
  });
});
