import { describe, expect, it } from 'vitest';
import { printedBy } from '../../../scripts/package/man-page.ts';

describe('--help', () => {
  it('lists each command once, under its purpose', async () => {
    const all = await printedBy(['--help'], 80);
    expect(all).toMatch(/^Change the primary:\n {2}slotkeeper switchover /m);
    expect(all).not.toMatch(/^(Other c|C)ommands:/m);
    const namesIn = (help: string) => (help.match(/^ {2}slotkeeper [a-z-]+/gm) ?? []).sort();
    expect(namesIn(all)).toEqual(namesIn(await printedBy(['--debug', '--help'], 80)));
  });

  it('fits into 80 columns, for every command', async () => {
    const all = await printedBy(['--help'], 80);
    const commands = [...all.matchAll(/^ {2}slotkeeper ([a-z-]+)/gm)]
      .map(([, name = '']) => name)
      .filter((name) => name !== 'completion');
    expect(commands).toContain('switchover');
    const pages = [all];
    for (const command of commands) pages.push(await printedBy([command, '--help'], 80));
    expect(pages.flatMap((page) => page.split('\n')).filter((line) => line.length > 80)).toEqual([]);
  });
});
