import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { withCluster } from '../../../src/commands/cluster.ts';
import { editConfig, type EditOptions } from '../../../src/commands/config/edit-config.ts';
import { encodeStatus } from '../../../src/consul/codec/status.ts';
import { removalsIn } from '../../../src/domain/cluster.ts';
import type { AnswerContext } from '../../../src/report/http/answer.ts';
import { patchConfig, putConfig } from '../../../src/report/rest/config.ts';
import { aStatusWith, reports } from '../../support/situations.ts';
import { aLogicalReport, aTurn } from '../../support/turns.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

let some: SomeConsul;
const declaring = '{"ttl":30,"slots":{"orders":{"database":"shop","plugin":"pgoutput"}}}';
const logical = reports(['orders', aLogicalReport({ made: true })]);

beforeAll(async () => {
  some = await someConsul();
});
afterAll(() => some.close());
beforeEach(async () => {
  await some.set('s/config', declaring);
  await some.set('s/status', encodeStatus(aStatusWith({ logical, declared: ['orders'] })));
});

async function edit(options: Partial<EditOptions>, input = '', env = {}): Promise<string> {
  const terminal = some.terminal({ readInput: () => Promise.resolve(input), env });
  await editConfig(
    { ...some.access('s'), set: [], pg: [], apply: null, replace: null, force: true, quiet: false, ...options },
    terminal,
  );
  return terminal.said.join('\n');
}

function rest(method: typeof patchConfig, body: string): Promise<number> {
  return withCluster(some.access('s'), some.terminal(), async ({ keys, names, consul }) => {
    const turn = aTurn('alpha', { view: { consul: { contact: { kind: 'good', atMs: 0 }, keys } } });
    return (await method({ consul, key: names.config, canBegin: true }, { turn } as AnswerContext, body)).status;
  });
}

const removals = () => withCluster(some.access('s'), some.terminal(), ({ keys }) => [...removalsIn(keys)]);

test.each(['', '# nothing\n', 'null', '{}', '---\n', '{"slots": null}'])(
  'the replacement %j is refused',
  async (text) => {
    await expect(edit({ replace: '-' }, text)).rejects.toThrow('the input is empty');
    await expect(edit({ replace: '-', set: ['ttl=40'] }, text)).rejects.toThrow('the input is empty');
    expect(await rest(putConfig, text)).toBe(400);
    expect(await some.stored('s/config')).toBe(declaring);
  },
);

test.each(['null', '{}'])('%s from the editor is refused', async (text) => {
  await expect(edit({}, '', { EDITOR: `echo '${text}' >` })).rejects.toThrow('the edited text is empty');
  expect(await some.stored('s/config')).toBe(declaring);
});

const explicit = [
  ['--set', () => edit({ set: ['slots.orders=null'] })],
  ['--apply', () => edit({ apply: '-' }, 'slots: {orders: null}')],
  ['PATCH', () => rest(patchConfig, '{"slots":{"orders":null}}')],
] as const;

test.each([...explicit, ['slots=null', () => edit({ set: ['slots=null'] })] as const])(
  '%s removes a slot explicitly',
  async (_how, remove) => {
    await remove();
    expect(await removals()).toEqual([['orders', 0x1000n]]);
  },
);

test.each(explicit)('%s also removes a slot in its grace period, and declares nothing', async (_how, remove) => {
  await some.set('s/config', '{"ttl":30}');
  const retiring = new Map([['orders', { type: 'logical', sinceWallMs: 1 } as const]]);
  await some.set('s/status', encodeStatus(aStatusWith({ logical, retiring })));
  await remove();
  expect(await removals()).toEqual([['orders', 0x1000n]]);
  expect(await some.stored('s/config')).toBe('{"ttl":30}');
});

test('an omission is not a removal', async () => {
  expect(await edit({ replace: '-' }, 'ttl: 30')).toContain('grace period of up to 3600 s');
  expect(await removals()).toEqual([]);
  await some.set('s/config', declaring);
  expect(await rest(putConfig, '{"ttl":30}')).toBe(200);
  expect(await removals()).toEqual([]);
});

test('a removal survives other edits, but not a new declaration', async () => {
  expect(await edit({ set: ['slots.orders=null'] })).toContain('discards its undelivered changes from 0/3000 on (8 kB');
  await edit({ set: ['ttl=40'] });
  expect(await removals()).toHaveLength(1);
  await some.set('s/config', declaring);
  await some.set('s/config', '{"ttl":40}');
  await edit({ set: ['ttl=50'] });
  expect(await removals()).toEqual([]);
});
