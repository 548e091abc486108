import { describe, expect, it } from 'vitest';
import { setInConfig } from '../../../src/config/patch.ts';
import { patchConfigDocument } from '../../../src/domain/config-document.ts';

describe("Patroni's patch", () => {
  it.each([
    [{ a: 1 }, { b: 2 }, { a: 1, b: 2 }],
    [{ a: 1 }, { a: null }, {}],
    [{ a: 1 }, { b: null }, { a: 1 }],
    [{ s: { a: {}, b: {} } }, { s: { a: null, c: {} } }, { s: { b: {}, c: {} } }],
    [{ a: 1 }, { a: { b: 1 } }, { a: { b: 1 } }],
    [{ a: { b: 1 } }, { a: [1] }, { a: [1] }],
    [{}, { a: { b: null, c: 1 } }, { a: { b: null, c: 1 } }],
    [{ a: 1 }, { a: { b: null } }, { a: { b: null } }],
    [{ a: {} }, { a: { b: null } }, { a: {} }],
  ])('%j + %j', (config, patch, result) => {
    expect(patchConfigDocument(config, patch)).toEqual(result);
  });

  it('changes neither side and no prototype', () => {
    const config = Object.freeze({ a: Object.freeze({ b: 1 }) });
    const patch = JSON.parse('{"__proto__": {"polluted": true}}') as Record<string, unknown>;
    const patched = patchConfigDocument(config, patch);
    expect(Object.keys(patched)).toEqual(['a', '__proto__']);
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined();
  });
});

describe('a single setting', () => {
  it.each([
    [{}, 'ttl', 20, { ttl: 20 }],
    [{}, 'slots.a.type', 'physical', { slots: { a: { type: 'physical' } } }],
    [{ slots: { a: { type: 'physical' } } }, 'slots.a', null, {}],
    [{ slots: { a: {}, b: {} } }, 'slots.a', null, { slots: { b: {} } }],
    [{ slots: 'x' }, 'slots.a', {}, { slots: { a: {} } }],
    [{}, 'postgresql.parameters.pg_stat.max', 1, { postgresql: { parameters: { 'pg_stat.max': 1 } } }],
  ])('%j, %s = %j', (config, path, value, result) => {
    expect(setInConfig(config, path, value)).toEqual(result);
  });
});

describe('a part of a list', () => {
  const [barman, logical] = [{ name: 'barman', type: 'physical' }, { type: 'logical' }];

  it.each([
    [{}, 'l+', logical, { l: [logical] }],
    [{ l: [barman] }, 'l+', logical, { l: [barman, logical] }],
    [{ l: [barman] }, 'l +', [barman, logical], { l: [barman, logical] }],
    [{ l: [barman] }, 'l+', { type: 'physical', name: 'barman' }, { l: [barman] }],
    [{ l: [logical, barman, { ...logical, name: null }] }, 'l-', logical, { l: [barman] }],
    [{ s: { l: ['a'] } }, 's.l-', 'a', {}],
    [{ l: [barman] }, 'l-', logical, { l: [barman] }],
    [{}, 'l-', logical, {}],
    [{ l: [barman, { ...logical, extra: 1 }] }, 'l.1.extra', null, { l: [barman, logical] }],
    [{ l: [barman, logical] }, 'l.0', null, { l: [logical] }],
    [{ l: ['a', 'b'] }, 'l.1', 'c', { l: ['a', 'c'] }],
    [{ l: [barman] }, 'l.5.name', null, { l: [barman] }],
  ])('%j, %s= %j', (config, path, value, result) => {
    expect(setInConfig(config, path, value)).toEqual(result);
  });

  it('refuses a setting that is not a list, and a missing entry', () => {
    expect(() => setInConfig({ ttl: 30 }, 'ttl+', 1)).toThrow('ttl is not a list');
    expect(() => setInConfig({ l: ['a'] }, 'l-', null)).toThrow('l-= needs an entry');
  });
});
