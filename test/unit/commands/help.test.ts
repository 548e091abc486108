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

  it('marks the commands that serve only some modes', async () => {
    const marks = (await printedBy(['--help'], 80)).matchAll(/^ {2}slotkeeper ([a-z-]+).*? {2}\[([a-z, ]+)\]/gm);
    const managing = 'switchover failover promote-cluster demote-cluster restart reinit upgrade flush'.split(' ');
    expect(Object.fromEntries([...marks].map(([, name = '', modes]) => [name, modes]))).toEqual({
      ...Object.fromEntries(managing.map((name) => [name, 'manage'])),
      promote: 'observe, beside',
      demote: 'observe',
      rejoin: 'observe',
      ready: 'beside',
    });
    expect(await printedBy(['switchover', '--help'], 80)).toMatch(/^\[manage\] Hand over/m);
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
