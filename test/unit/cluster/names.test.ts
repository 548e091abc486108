import { describe, expect, test } from 'vitest';
import { wantedMember } from '../../../src/agent/plan/publish.ts';
import { hasFormerServices, memberSlotIn, serviceNameIn, serviceNamesReport } from '../../../src/cluster/names.ts';
import { decodeMember, encodeMember } from '../../../src/consul/codec/member.ts';
import type { Member } from '../../../src/domain/cluster.ts';
import { serviceName } from '../../../src/domain/service.ts';
import { templateName } from '../../../src/domain/template.ts';
import { aKey, aMember, aPrimaryLook, aStatus, aView, someKeys } from '../../support/turns.ts';

const leader = someKeys().leader!.value!;

describe('the slot of the member db:1', () => {
  const retained = { status: aKey(aStatus({ retainSlots: ['dbu003a1'] })) };
  const only = (name: string, over: Partial<Member>) => ({ members: new Map([[name, aKey(aMember(name, over))]]) });
  const streaming = only('db:1', { extras: { ...aMember('db:1').extras!, primarySlotName: 'dbu003a1' } });

  test.each([
    ['in a new cluster', {}, 'dbu00581'],
    ['if the leader retains the former slot', retained, 'dbu003a1'],
    ['if it streams through the former slot', streaming, 'dbu003a1'],
    ['if it is a Patroni', { ...retained, ...only('db:1', { extras: null }) }, 'dbu00581'],
    ['if a Patroni leads', { ...retained, ...only(leader, { extras: null }) }, 'dbu00581'],
  ])('%s', (_, over, slot) => {
    expect(memberSlotIn(someKeys(over), 'db:1')).toBe(slot);
  });
});

test('template slots keep their names', () => {
  expect(templateName('a b')).toContain('_au0020b_');
});

describe('service names', () => {
  test.each([
    ['a__b', 'a--b'],
    ['_A.b c', '-a-b-c'],
    ['db:1', 'dbu00581'],
  ])('%s is %s', (scope, name) => {
    expect(serviceName(scope)).toBe(name);
  });

  test.each([
    ['a new cluster', null, 'a--b'],
    ['a cluster from Patroni', aStatus({ extras: null }), 'a--b'],
    ['a cluster from 0.1.0', aStatus(), 'a-b'],
  ])('%s keeps its name when the leader publishes', (_, last, name) => {
    const next = aStatus({ extras: { ...aStatus().extras!, ...serviceNamesReport('a__b', last) } });
    expect(hasFormerServices('a__b', next)).toBe(hasFormerServices('a__b', last));
    expect(serviceNameIn(someKeys({ status: aKey(next) }), 'a__b')).toBe(name);
  });
});

describe("the role in a primary's key", () => {
  const view = aView(leader);
  const closed = aPrimaryLook({ settings: { ...aPrimaryLook().settings, closedToWriters: true } });

  test.each([
    ['as the leader', view, 'primary'],
    ['while it is closed to writers', { ...view, local: { ...view.local, look: closed } }, 'promoted'],
    ['without the leader key', { ...view, consul: { ...view.consul, keys: someKeys({ leader: null }) } }, 'promoted'],
  ])('%s', (_, seen, role) => {
    const text = encodeMember(wantedMember(seen, []));
    expect(JSON.parse(text)).toMatchObject({ role });
    const read = decodeMember(text, () => expect.unreachable())!;
    expect(read.role).toBe('primary');
    expect(encodeMember(read)).toBe(text);
  });
});
