import { describe, expect, test } from 'vitest';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { StandbyClusterConfig } from '../../../../src/domain/config.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import { wantedStatus } from '../../../../src/slots/plan/status.ts';
import { configOf } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aManagedSelf,
  aRequest,
  down,
  leadConfig,
  managed,
  managedKeys,
  membersKey,
  term,
  vacantKeys,
  withConfig,
} from '../../../support/lead.ts';
import { actionsOf, after, holdOf, kindsOf, later } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aPhysicalSlot,
  aStandbyLook,
  aStatus,
  sessionOf,
  systemIdentifier,
} from '../../../support/turns.ts';

const remote: StandbyClusterConfig = {
  host: 'far.test',
  port: 5433,
  primarySlotName: 'here',
  followSlots: false,
  recovery: { restore_command: 'cp /wal/%f %p' },
  createReplicaMethods: [],
};
const standbyCluster = leadConfig({ standbyCluster: remote });
const ledBy = (name: string): ClusterKeys['leader'] =>
  aKey(name, { createIndex: 20, modifyIndex: 30, session: sessionOf(name) });
const streaming = {
  applicationName: 'gamma',
  clientAddress: null,
  state: 'streaming',
  syncState: 'async',
  sentLsn: 0x4f00n,
  replayLsn: 0x4e00n,
  slotName: 'gamma',
  sinceWallMs: null,
};

/** `beta` leads the standby cluster, and `gamma` streams from it. */
function leading(keys: Partial<ClusterKeys> = {}, look = {}): View {
  const members = membersKey('beta', 'gamma');
  return managed('beta', {
    keys: managedKeys({ leader: ledBy('beta'), members, terms: null, status: null, ...keys }),
    config: standbyCluster,
    look: { ...aStandbyLook({ slots: [], replication: [streaming] }), ...look },
  });
}

describe('a standby that has been streaming', () => {
  const stops = (view: View) => actionsOf(view, 'follow').some(({ plan }) => plan.upstream === null);

  test('stops when it leads and the remote address is removed', () => {
    const config = leadConfig({ standbyCluster: { ...remote, host: null, port: null } });
    expect(stops(leading())).toBe(false);
    expect(stops({ ...leading(), config })).toBe(true);
    const settings = { ...aStandbyLook().settings, upstreamHost: null, upstreamPort: null };
    expect(stops({ ...leading({}, { receiver: null, settings }), config })).toBe(false);
  });

  test('stops when it gets the tag nostream', () => {
    const view = managed('beta');
    expect(stops(view)).toBe(false);
    expect(stops({ ...view, self: { ...view.self, tags: { ...view.self.tags, nostream: true } } })).toBe(true);
  });
});

describe('the leader of a standby cluster', () => {
  test('speaks for it: what it has received, and where its members are', () => {
    const look = { slots: [aPhysicalSlot({ name: 'gamma', restartLsn: 0x4e00n }), aLogicalSlot()] };
    const status = wantedStatus(leading({}, look))!;
    expect(status.optime).toBe(0x5000n);
    expect(status.slots).toEqual(new Map([['beta', 0x5000n], ['gamma', 0x4e00n]])); // prettier-ignore
    expect(status.extras?.logical.size).toBe(0);
    expect(kindsOf(leading())).toContain('publish_status');
    expect(kindsOf(leading({ initialize: null }))).toContain('publish_initialize');
  });

  test('keeps no logical slot, and says which ones that cost when it was a primary', () => {
    const slots = [aLogicalSlot()];
    expect(wantedStatus(leading({}, { slots }))?.extras?.lost).toEqual(new Map());
    const before = aKey(aStatus(), { modifyIndex: 60 });
    const usual = leading({ status: before }, { slots });
    const view = { ...usual, memory: { ...usual.memory, lastStatus: before.value } };
    expect(wantedStatus(view)?.extras?.lost.get('orders')).toMatchObject({
      from: 0x3000n,
      why: 'the cluster was converted to a standby cluster',
    });
    expect(actionsOf(view, 'drop_slot').map(({ slot }) => slot)).toEqual(['orders']);
    expect(holdOf(view, 'slots')).toBe('this is a standby cluster');
  });

  test('has the recovery settings that the others have not', () => {
    expect(withConfig(wantedServerPlan, leading()).parameters).toMatchObject({ restore_command: 'cp /wal/%f %p' });
    const replica = managed('gamma', { keys: managedKeys({ leader: ledBy('beta') }), config: standbyCluster });
    expect(withConfig(wantedServerPlan, replica).parameters).not.toHaveProperty('restore_command');
  });

  test('hands over without stopping its server', () => {
    const failover = aRequest({ leader: 'beta', candidate: null });
    expect(actionsOf(later(leading({ failover }), 1), 'release_leader')).toHaveLength(1);
    expect(kindsOf(leading({ failover }))).not.toContain('stop_server');
    const alone = leading({ failover }, { replication: [] });
    expect(holdOf(alone, 'switchover')).toBe('gamma is not streaming from this server');
    expect(kindsOf(leading({ failover: aRequest({ leader: 'alpha', candidate: 'beta' }) }))).toContain(
      'clear_failover',
    );
  });
});

describe('an unreadable configuration that names a remote primary', () => {
  const configText = '{"ttl": "soon", "standby_cluster": {"host": "far.test"}}';
  const config = { ...aKey(leadConfig({})), value: null, problem: 'ttl is "soon"' };
  /** `alpha` leads, and its server has crashed as a primary. */
  const crashed = (text: string): View => {
    const disk = aDisk({ state: 'in production' }, { term: { member: 'alpha', systemIdentifier, term } });
    const view = managed('alpha', { local: down(disk), keys: managedKeys({ config, configText: text }) });
    return { ...view, config: null };
  };

  test('keeps a former primary from accepting writes again, while no earlier configuration is known', () => {
    expect(kindsOf(crashed(configText))).not.toContain('start_server');
    expect(holdOf(crashed(configText), 'server')).toContain('two sites');
    expect(kindsOf({ ...crashed(configText), config: leadConfig({}) })).toContain('start_server');
    for (const text of ['{"ttl": "soon"}', '{"ttl": "soon", "standby_cluster": null}'])
      expect(kindsOf(crashed(text))).not.toContain('start_server');
  });
});

describe('with standby_cluster in the file, no key in Consul, and a saved configuration without it', () => {
  const termOf = (member: string) => ({ member, systemIdentifier: '1', term: 7 });

  test.for([
    ['another scope', 'service/east', termOf('beta'), remote],
    ['no recorded scope', null, null, remote],
    ["no recorded scope, copied from another member's data", null, termOf('alpha'), remote],
    ['this scope, which was promoted', 'service/shop', null, null],
    ['a primary without a recorded scope', null, termOf('beta'), null],
  ] as const)('data of %s', ([, ledUnder, term, expected]) => {
    const self = { managed: aManagedSelf({ bootstrapConfig: standbyCluster }) };
    const started = managed('beta', { self, view: { config: null }, keys: vacantKeys({ config: null }) });
    const notes = { term, isUnled: false, ledUnder, configText: '{"ttl":30}' };
    const view = after(started, [{ kind: 'notes', notes, config: leadConfig({}) }]);
    expect(configOf(view)?.lead.standbyCluster).toEqual(expected);
  });
});
