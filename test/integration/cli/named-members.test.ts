import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/commands/failure.ts';
import { withNamedMembers } from '../../../src/commands/members/named-members.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

/** `slotkeeper restart WORDS` on a host whose file names the cluster `shop`, of `node1` and `node2`. */
describe('the words before and among members', () => {
  let some: SomeConsul;

  beforeAll(async () => {
    some = await someConsul();
    await some.cluster('shop', ['node1', 'node2', 'both', 'shop2']);
    await some.cluster('crm', ['node1', 'node3']);
    await some.cluster('both', ['node1']);
    await some.cluster('same', ['same', 'node1']);
  });
  afterAll(() => some.close());

  const meant = (words: string, options: { readonly file?: string | null; readonly scope?: string } = {}) => {
    const { file = 'shop', scope = null } = options;
    const terminal = some.terminal({ env: file === null ? {} : { PATRONI_SCOPE: file } });
    const members = words.split(' ').filter((word) => word !== '');
    return withNamedMembers({ ...some.access(null), scope, members }, terminal, ({ access }, names) =>
      Promise.resolve(`${access.scope}: ${names.join(' ')}`),
    );
  };

  it.each([
    ['', 'shop: '],
    ['node2', 'shop: node2'],
    ['node1 node2', 'shop: node1 node2'],
    ['shop', 'shop: '],
    ['shop node2', 'shop: node2'],
    ['crm', 'crm: '],
    ['crm node1', 'crm: node1'],
    ['shop2', 'shop: shop2'],
  ])('%j means %s', async (words, expected) => {
    expect(await meant(words)).toBe(expected);
  });

  it('name the cluster where nothing else does', async () => {
    expect(await meant('crm node1', { file: null })).toBe('crm: node1');
    await expect(meant('node1', { file: null })).rejects.toThrow(
      '"node1" is not a member, and Consul returned no keys',
    );
  });

  it('are members only, with --scope', async () => {
    expect(await meant('both', { scope: 'shop' })).toBe('shop: both');
    expect(await meant('same', { scope: 'same' })).toBe('same: same');
  });

  it.each([
    ['both', 'shop', '"both" is both a cluster and a member of shop; specify the cluster with --scope'],
    ['same node1', 'same', '"same" is both a cluster and a member of same; specify the cluster with --scope'],
    ['node7', 'shop', '"node7" is not a member, and Consul returned no keys'],
  ])('%j in %s is a mistake: nothing is done to the wrong one', async (words, file, why) => {
    const failure = meant(words, { file });
    await expect(failure).rejects.toThrow(UsageError);
    await expect(failure).rejects.toThrow(why);
  });
});
