import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createResolver, type Outlasts } from '../../src/names/resolver.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

const timeoutMs = 10_000;

/** A name server that knows `zone`: an address, or an error code. For other names it is silent. */
function scene(zone: Record<string, string | undefined>) {
  const running: string[] = [];
  const resolver = createResolver(async (name) => {
    const entry = zone[name];
    if (entry === undefined) {
      running.push(name);
      await new Promise((resolve) => setTimeout(resolve, timeoutMs));
      running.splice(running.indexOf(name), 1);
    }
    if (entry === undefined || entry.startsWith('E')) throw Object.assign(new Error(), { code: entry ?? 'EAI_AGAIN' });
    return [{ address: entry, family: 4 }];
  });
  /** The address, the error code, or `waiting`. */
  const after = async (ms: number, name: string): Promise<string | undefined> => {
    let result: string | undefined = 'waiting';
    resolver.resolve(name, 0).then(
      ([first]) => (result = first?.address),
      (error: unknown) => (result = (error as NodeJS.ErrnoException).code),
    );
    await vi.advanceTimersByTimeAsync(ms);
    return result;
  };
  return { resolver, running, after };
}

describe('the threads for lookups', () => {
  test('a name occupies one, however many ask', async () => {
    const { running, after } = scene({});
    for (let attempt = 0; attempt < 10; attempt += 1) await after(500, 'dead');
    expect(running).toEqual(['dead']);
  });

  test('names that were slow share one, and a name leaves them when it is answered again', async () => {
    const zone: Record<string, string> = { alive: '10.0.0.1' };
    const { running, after } = scene(zone);
    await after(0, 'a');
    expect(await after(timeoutMs, 'b')).toBe('EAI_AGAIN');
    await after(0, 'a');
    await after(0, 'b');
    expect(running).toEqual(['a']);
    expect(await after(0, 'alive')).toBe('10.0.0.1');
    zone['b'] = '10.0.0.2';
    expect(await after(timeoutMs, 'b')).toBe('10.0.0.2');
    await after(0, 'a');
    expect(await after(0, 'b')).toBe('10.0.0.2');
  });
});

describe('a name that has resolved before', () => {
  test.each<[Outlasts | null, string | undefined, string]>([
    ['removal', '10.0.0.2', '10.0.0.2'],
    ['removal', undefined, '10.0.0.1'],
    ['removal', 'EAI_AGAIN', '10.0.0.1'],
    ['removal', 'ENOTFOUND', '10.0.0.1'],
    ['outage', '10.0.0.2', '10.0.0.2'],
    ['outage', undefined, '10.0.0.1'],
    ['outage', 'EAI_AGAIN', '10.0.0.1'],
    ['outage', 'ENOTFOUND', 'ENOTFOUND'],
    [null, undefined, 'waiting'],
    [null, 'EAI_AGAIN', 'EAI_AGAIN'],
  ])('kept through %s, with the answer %s, gives %s', async (outlasts, answer, expected) => {
    const zone: Record<string, string | undefined> = { host: '10.0.0.1' };
    const { resolver, after } = scene(zone);
    if (outlasts !== null) resolver.keep('host', outlasts);
    await after(0, 'host');
    zone['host'] = answer;
    expect(await after(100, 'host')).toBe(expected);
  });

  test("is forgotten with its member, unless it is also Consul's", async () => {
    const zone = { member: '10.0.0.1', both: '10.0.0.2' };
    const { resolver, after } = scene(zone);
    resolver.keep('both', 'removal');
    for (const name of ['member', 'both'] as const) {
      resolver.keep(name, 'outage');
      await after(0, name);
      resolver.forget(name);
      zone[name] = 'EAI_AGAIN';
    }
    expect([await after(0, 'member'), await after(0, 'both')]).toEqual(['EAI_AGAIN', '10.0.0.2']);
  });
});
