import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { assess } from '../../../src/cluster/assessment.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { noTags } from '../../../src/domain/config.ts';
import { knownFaults } from '../../../src/domain/known-faults.ts';
import { versionNumberOf, versionText } from '../../../src/domain/version.ts';
import { postgresReleases } from '../../sandbox/releases.ts';
import { aKey, aMember, aStatus, sessionOf, someKeys } from '../../support/turns.ts';

function running(name: string, version: string, over: Partial<Member> = {}) {
  const member = aMember(name, over);
  const extras = { ...member.extras!, serverVersionNum: versionNumberOf(version) };
  return [name, aKey({ ...member, extras }, { session: sessionOf(name) })] as const;
}

function cluster(primary: string, standby = primary, over: Partial<Member> = {}): ClusterKeys {
  return someKeys({ members: new Map([running('alpha', primary), running('beta', standby, over)]) });
}

const faultsIn = (keys: ClusterKeys) => assess(keys).concerns.filter(({ code }) => code === 'known_fault');

const native: Partial<Member> = {
  slots: new Map([
    ['orders', { slot: 'orders', type: 'logical', verdict: { kind: 'ready' }, position: 0x3000n, method: 'native' }],
  ]),
};

test.for([
  ['12.22', 'upgrade the cluster to PostgreSQL 14.18 or later'],
  ['13.20', 'upgrade the cluster to PostgreSQL 14.18 or later'],
  ['13.23', 'upgrade the cluster to PostgreSQL 14.18 or later'],
  ['14.17', 'install PostgreSQL 14.18 or later'],
  ['15.12', 'install PostgreSQL 15.13 or later'],
  ['16.8', 'install PostgreSQL 16.9 or later (preferably 16.12 or later)'],
  ['17.4', 'install PostgreSQL 17.5 or later'],
] as const)('%s gets one warning with the release to install', ([version, advice]) => {
  const { health, concerns } = assess(cluster(version));
  expect(health).toBe('warning');
  expect(concerns).toMatchObject([{ code: 'known_fault', names: ['alpha', 'beta'] }]);
  expect(concerns[0]?.fix).toContain(advice);
});

test('the warning lists only the faults of that release', () => {
  expect(faultsIn(cluster('13.20'))[0]?.found).toMatch(/catalog rows.*fixed in 13\.21.*subtransaction.*fixed in 14\.0/);
  expect(faultsIn(cluster('13.23'))[0]?.found).not.toContain('catalog rows');
});

test.for(['14.18', '15.13', '16.9', '17.5', '18.0', '19.0'])('%s gets no warning', (version) => {
  expect(assess(cluster(version)).health).toBe('ok');
});

test('of the releases that the tests fetch, only 13 gets a warning', () => {
  const versions = Object.values(postgresReleases)
    .flatMap((releases) => Object.values(releases))
    .map(({ version }) => version.split('.').slice(0, 2).join('.'));
  const warned = versions.filter((version) => faultsIn(cluster(version, version, native)).length > 0);
  expect(new Set(warned)).toEqual(new Set(['13.23']));
});

test('each member is judged by its own release', () => {
  expect(faultsIn(cluster('16.14', '16.8'))).toMatchObject([{ names: ['beta'] }]);
  expect(faultsIn(cluster('16.8', '16.14'))).toMatchObject([{ names: ['alpha'] }]);
});

test('a member that keeps no copies gets no warning', () => {
  expect(faultsIn(cluster('16.14', '16.8', { tags: { ...noTags, nofailover: true } }))).toEqual([]);
});

test('a cluster that follows no logical slot gets no warning', () => {
  const status = aKey(aStatus({ extras: { ...aStatus().extras!, logical: new Map() } }));
  expect(faultsIn({ ...cluster('16.8'), status })).toEqual([]);
});

test('a fault of native synchronization is reported only where that is used', () => {
  expect(faultsIn(cluster('18.3'))).toEqual([]);
  const [concern] = faultsIn(cluster('18.3', '18.3', native));
  expect(concern?.names).toEqual(['beta']);
  expect(concern?.fix).toContain('install PostgreSQL 18.4 or later');
});

test('the manual lists each fault with its releases', () => {
  const rows = readFileSync(new URL('../../../docs/versions.md', import.meta.url), 'utf8').split('\n');
  for (const { effect, fixedIn } of Object.values(knownFaults))
    expect(rows.find((row) => row.includes(effect.slice(1)))).toContain(`| ${fixedIn.map(versionText).join(', ')} `);
});
