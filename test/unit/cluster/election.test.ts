import { expect, test } from 'vitest';
import { anySite, compareData, favouredSites, isBefore, type Rival } from '../../../src/cluster/election.ts';
import type { Bid } from '../../../src/domain/lead.ts';
import { aBid, aRequest, managedKeys } from '../../support/lead.ts';
import { aKey, aStatus } from '../../support/turns.ts';

const sites = { asked: 'asked', home: 'home' };

function rival(name: string, bid: Partial<Bid> = {}, site: string | null = null): Rival {
  return { name, site, bid: aBid(bid) };
}

// In each row the loser is better by the next criterion.
test.each<[string, Rival, Rival]>([
  ['timeline', rival('b', { timeline: 2 }), rival('a', { position: 0x5001n })],
  ['position', rival('b', { position: 0x5001n, unreadySlots: 1 }), rival('a')],
  ['number of ready slots', rival('b', { replay: 'paused' }), rival('a', { unreadySlots: 1 })],
  ['state of replay', rival('b'), rival('a', { replay: 'behind' }, 'asked')],
  ['requested site', rival('b', {}, 'asked'), rival('a', {}, 'home')],
  ['site of the last leader', rival('b', {}, 'home'), rival('a', { priority: 2 })],
  ['priority', rival('b', { priority: 2 }), rival('a')],
  ['name', rival('a'), rival('b')],
])('L3: the %s decides before all later criteria', (_title, winner, loser) => {
  expect(isBefore(winner, loser, sites)).toBe(true);
  expect(isBefore(loser, winner, sites)).toBe(false);
});

test.each(['asked', 'home'])('the priority decides between two members at the %s site', (site) => {
  const winner = rival('b', { priority: 2 }, site);
  const loser = rival('a', {}, site);
  expect(isBefore(winner, loser, sites)).toBe(true);
  expect(isBefore(loser, winner, sites)).toBe(false);
});

test('without a preferred site, having no site is neither better nor worse', () => {
  expect(isBefore(rival('a', {}, 'east'), rival('b'), anySite)).toBe(true);
  expect(isBefore(rival('b'), rival('a', {}, 'east'), anySite)).toBe(false);
  expect(isBefore(rival('a'), rival('b', {}, 'east'), anySite)).toBe(true);
  expect(isBefore(rival('b', {}, 'east'), rival('a'), anySite)).toBe(false);
});

test('no member ranks before itself', () => {
  expect(compareData(aBid(), aBid())).toBe(0);
  expect(isBefore(rival('a'), rival('a'), sites)).toBe(false);
});

test('the preferred sites come from the request and from the last status', () => {
  const keys = managedKeys({ failover: aRequest({ site: 'asked' }), status: aKey(aStatus({ currentSite: 'home' })) });
  expect(favouredSites(keys)).toEqual(sites);
  expect(favouredSites(managedKeys())).toEqual(anySite);
});
