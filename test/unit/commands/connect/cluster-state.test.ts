import { Subject } from 'rxjs';
import { beforeEach, expect, test } from 'vitest';
import { watchClusterState } from '../../../../src/commands/connect/cluster-state.ts';
import { type ClusterState, directionOf } from '../../../../src/commands/connect/direction.ts';
import type { Observation } from '../../../../src/turn/observation.ts';
import { VirtualRun } from '../../agent/watch/virtual.ts';
import { decoded, entry } from '../../consul/entries.ts';

// Consul is silent, with and without an error, and what the members say of themselves meanwhile.

const keys = decoded(
  entry('leader', 'alpha', { session: 's' }),
  ...['alpha', 'beta'].map((name) => {
    const role = name === 'alpha' ? 'primary' : 'replica';
    const urls = { conn_url: `postgres://${name}:5432/postgres`, api_url: `http://${name}:8008/patroni` };
    return entry(`members/${name}`, JSON.stringify({ ...urls, role, state: 'running' }));
  }),
);

let run: VirtualRun;
let words$: Subject<Observation>;
let states: ClusterState[];
/** What each member says; absent = it does not answer. */
let says: Record<string, boolean>;
let asked: number;

beforeEach(() => {
  run = new VirtualRun();
  words$ = new Subject();
  states = [];
  says = {};
  asked = 0;
  const isPrimary = (apiUrl: string): Promise<boolean | null> => {
    asked += 1;
    return Promise.resolve(says[new URL(apiUrl).hostname] ?? null);
  };
  watchClusterState({ words$, isPrimary, clock: run.clock }).subscribe({
    next: (state) => states.push(state),
    error: (bug: unknown) => (run.ended = bug),
  });
});

const now = () => ({ atMs: run.clock.monotonicMs(), wallMs: run.clock.wallMs() });
const tell = (word: 'contact' | 'trouble' | 'keys'): void => {
  if (word === 'keys') words$.next({ ...now(), kind: 'keys', keys });
  else if (word === 'contact') words$.next({ ...now(), kind: 'consul_contact' });
  else words$.next({ ...now(), kind: 'consul_trouble', why: 'refused' });
};
/** To whom new connections go by the newest state. */
const primary = (): string | null => directionOf(states.at(-1)!, 'primary').to[0]?.member ?? null;

test('as long as Consul answers nobody else is asked', async () => {
  tell('keys');
  for (let ms = 5_000; ms <= 60_000; ms += 5_000) {
    await run.until(ms);
    tell('contact');
  }
  expect(primary()).toBe('alpha');
  expect(asked).toBe(0);
});

test('an error of Consul has the members asked at once; its primary stays as long as it says that it is one', async () => {
  says = { alpha: true, beta: false };
  tell('keys');
  await run.until(1_000);
  tell('trouble');
  await run.until(60_000);
  expect(asked).toBeGreaterThan(100);
  expect(primary()).toBe('alpha');
  says = { alpha: false, beta: true };
  await run.until(61_500);
  expect(primary()).toBe('beta');
});

test('a Consul that says nothing at all is noticed within eight seconds', async () => {
  says = { beta: true };
  tell('keys');
  await run.until(8_000);
  expect(primary()).toBe('beta');
});

test('where nobody answers, the primary counts for ten seconds, however often Consul fails meanwhile', async () => {
  tell('keys');
  for (let ms = 0; ms <= 9_000; ms += 300) {
    await run.until(ms);
    tell('trouble');
  }
  expect(primary()).toBe('alpha');
  await run.until(11_500);
  expect(primary()).toBeNull();
  tell('contact');
  expect(primary()).toBe('alpha');
});

test('before Consul has ever answered there is nowhere to go, and the reason is told', async () => {
  tell('trouble');
  await run.until(100);
  const { to, why } = directionOf(states.at(-1)!, 'primary');
  expect({ to, why }).toEqual({ to: [], why: 'Consul does not answer (refused)' });
});
