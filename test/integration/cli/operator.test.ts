import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Interrupted } from '../../../src/base/errors.ts';
import { editConfig } from '../../../src/commands/config/edit-config.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { UsageError } from '../../../src/commands/failure.ts';
import { failover, type HandoverOptions, switchover } from '../../../src/commands/handover/handover.ts';
import { pause, resume } from '../../../src/commands/maintenance/pause.ts';
import { reinit } from '../../../src/commands/maintenance/reinit.ts';
import { reload } from '../../../src/commands/maintenance/reload.ts';
import { demoteCluster, promoteCluster } from '../../../src/commands/sites/cluster-role.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import { encodeStatus } from '../../../src/consul/codec/status.ts';
import type { Member } from '../../../src/domain/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { managedRest } from '../../support/managed-rest.ts';
import { aStatusWith } from '../../support/situations.ts';
import { aMember } from '../../support/turns.ts';
import { someConsul, type SomeConsul } from './some-consul.ts';

/** The commands of operators on a real Consul; what the agents would do to the keys a test does itself. */
describe('the commands of operators', () => {
  let some: SomeConsul;
  let scope = '';
  let scopes = 0;

  beforeAll(async () => {
    some = await someConsul();
  });
  afterAll(() => some.close());
  beforeEach(async () => {
    scopes += 1;
    scope = `operator${scopes}`;
    await some.cluster(scope, ['alpha', 'beta']);
  });

  const lock = (path: string, value: string) => some.lock(`${scope}/${path}`, value);
  const remove = (path: string) => some.remove(`${scope}/${path}`);
  const stored = (path: string) => some.stored(`${scope}/${path}`);
  const access = () => some.access(scope);
  const terminal = (more: Partial<Terminal> = {}) => some.terminal(more);
  const handover = (over: Partial<HandoverOptions> = {}): HandoverOptions => ({
    ...access(),
    ...{ leader: null, candidate: 'beta', site: null, scheduled: null, unreadySlots: false, wait: true, force: true },
    ...over,
  });

  it('switchover: asks, writes the request, and waits until the candidate leads', async () => {
    const asked: string[] = [];
    const person = terminal({
      confirm: (question) => {
        asked.push(question);
        return Promise.resolve(true);
      },
    });
    const ended = switchover(handover({ force: false }), person);
    await eventually(async () => (await stored('failover')) === '{"leader":"alpha","member":"beta"}', {
      what: 'the request',
    });
    await lock('leader', 'beta');
    expect(await ended).toBe(exitCodes.ok);
    expect(asked).toEqual([
      `Are you sure you want to switchover the cluster ${scope} to beta, demoting the current leader alpha?`,
    ]);
    expect(person.said).toContain('Successfully switched over to "beta"');
  });

  it('switchover: asks for what no option says, and shows who could take over', async () => {
    const answers = ['', 'beta', '2100-01-01T00:00Z'];
    const asked: string[] = [];
    const person = terminal({
      ask: (question) => {
        asked.push(question);
        return Promise.resolve(answers.shift() ?? '');
      },
      confirm: (question) => {
        asked.push(question);
        return Promise.resolve(true);
      },
    });
    expect(await switchover(handover({ candidate: null, force: false }), person)).toBe(exitCodes.ok);
    expect(asked).toEqual([
      'Leader [alpha]: ',
      'Candidate (beta) [the best one]: ',
      'When, e.g. 2030-01-02T03:04 [now]: ',
      `Are you sure you want to switchover the cluster ${scope} to beta at 2100-01-01T00:00:00+00:00, demoting the current leader alpha?`,
    ]);
    expect(person.said.join('\n')).toMatch(/Slots at risk[^]*\| beta +\| streaming \| +\S+ \| +1 of 1 \| none/);
    expect(JSON.parse((await stored('failover')) ?? '')).toMatchObject({ leader: 'alpha', member: 'beta' });
  });

  it('switchover: goes on after Ctrl-C, which says so', async () => {
    const ctrlC = new AbortController();
    const ended = switchover(handover(), terminal({ stop: ctrlC.signal }));
    const refused = expect(ended).rejects.toThrow(
      new Interrupted(`the switchover continues; slotkeeper list ${scope} shows the result`),
    );
    await eventually(() => stored('failover'), { what: 'the request' });
    ctrlC.abort();
    await refused;
    expect(await stored('failover')).not.toBeNull();
  });

  it('switchover: a request that goes without a new leader has failed', async () => {
    const told = terminal();
    const ended = switchover(handover(), told);
    await eventually(() => stored('failover'), { what: 'the request' });
    await remove('failover');
    expect(await ended).toBe(exitCodes.failure);
    expect(told.said).toContain('Switchover failed');
  });

  it('switchover: at a later time, and with slots that are not ready', async () => {
    const options = handover({ candidate: null, scheduled: '2100-01-01T00:00Z', unreadySlots: true });
    expect(await switchover(options, terminal())).toBe(exitCodes.ok);
    expect(JSON.parse((await stored('failover')) ?? '')).toEqual({
      leader: 'alpha',
      scheduled_at: '2100-01-01T00:00:00+00:00',
      force: true,
    });
  });

  it.each<[string, Partial<HandoverOptions>, RegExp]>([
    ['another leader', { leader: 'beta', candidate: null }, /leader name does not match/],
    ['to the leader', { candidate: 'alpha' }, /Member alpha is already the leader/],
    ['to nobody', { candidate: 'omega' }, /candidate does not exists/],
    ['in the past', { scheduled: '2020-01-01T00:00Z' }, /in the past/],
    ['nobody to confirm', { force: false }, /cannot ask for confirmation/],
  ])('switchover: %s is refused, and nothing is written', async (_what, over, why) => {
    await expect(switchover(handover(over), terminal())).rejects.toThrow(why);
    expect(await stored('failover')).toBeNull();
  });

  it('a no is a no', async () => {
    const person = terminal({ confirm: () => Promise.resolve(false) });
    expect(await switchover(handover({ force: false }), person)).toBe(exitCodes.failure);
    expect(await stored('failover')).toBeNull();
  });

  it('failover: where nobody leads', async () => {
    await remove('leader');
    const ended = failover(handover(), terminal());
    await eventually(async () => (await stored('failover')) === '{"member":"beta"}', { what: 'the request' });
    await lock('leader', 'beta');
    expect(await ended).toBe(exitCodes.ok);
    await expect(failover(handover({ candidate: null }), terminal())).rejects.toThrow(UsageError);
  });

  it('demote-cluster and promote-cluster: change the configuration, and wait until the leader is what was asked for', async () => {
    const settings = { host: '10.1.0.1', port: 5433, restore_command: null, primary_slot_name: null };
    const demotion = (standbyCluster: typeof settings | Record<string, null>) =>
      demoteCluster({ ...access(), standbyCluster, force: true }, terminal(), () =>
        Promise.resolve({ isStandby: false, primarySlotName: null }),
      );
    const become = (role: 'primary' | 'standby_leader', more: Partial<Member> = {}) =>
      lock('members/alpha', encodeMember(aMember('alpha', { role, ...more })));
    await expect(demotion({ host: null, port: null, restore_command: null })).rejects.toThrow(UsageError);
    await expect(promoteCluster({ ...access(), force: true }, terminal())).rejects.toThrow(
      'it is not a standby cluster',
    );

    const alpha = new URL(aMember('alpha').connUrl!);
    await expect(demotion({ ...settings, host: alpha.hostname, port: Number(alpha.port) })).rejects.toThrow(
      'points to alpha, a member of this cluster; a cluster cannot follow itself',
    );
    const demoted = demotion(settings);
    const config = '{"ttl":30,"standby_cluster":{"host":"10.1.0.1","port":5433}}';
    await eventually(async () => (await stored('config')) === config, { what: 'the standby cluster' });
    await become('standby_leader', { replicationState: null });
    expect(await Promise.race([demoted, delay(1_500, 'waits for the stream')])).toBe('waits for the stream');
    await become('standby_leader', { replicationState: 'streaming' });
    expect(await demoted).toBe(exitCodes.ok);
    await expect(demotion(settings)).rejects.toThrow('already in the required state');

    const asked: string[] = [];
    const person = (answer: boolean) =>
      terminal({ confirm: (question) => (asked.push(question), Promise.resolve(answer)) });
    expect(await promoteCluster({ ...access(), force: false }, person(false))).toBe(exitCodes.failure);
    expect(await stored('config')).toBe(config);
    expect(asked[0]).toMatch(/^alpha still receives WAL\. Demote or stop the other cluster first/);
    const promoted = promoteCluster({ ...access(), force: false }, person(true));
    await eventually(async () => (await stored('config')) === '{"ttl":30}', { what: 'a cluster of its own' });
    await become('primary');
    expect(await promoted).toBe(exitCodes.ok);
  });

  it('demote-cluster: changes nothing when the other server can not be asked, or followed', async () => {
    const standbyCluster = { host: '10.1.0.1', port: 5433 };
    const demotion = (ask?: () => Promise<never>) =>
      demoteCluster({ ...access(), standbyCluster, force: true }, terminal(), ask);
    await expect(demotion(() => Promise.reject(new Error('it has no slot')))).rejects.toThrow(
      'nothing was changed: this cluster could not follow 10.1.0.1:5433',
    );
    await expect(demotion()).rejects.toMatchObject({
      cause: { message: /^that server can be checked only from a member's host/ },
    });
    expect(await stored('config')).toBe('{"ttl":30}');
  });

  it('promote-cluster: waits for the WAL that a demoted site still sends', async () => {
    const config = '{"ttl":30,"standby_cluster":{"host":"10.1.0.1"}}';
    await some.set(`${scope}/config`, config);
    const leader = `${access().namespace}/${scope}/leader`;
    const { entries } = await some.consul.readPrefix(leader, { index: 0, waitMs: 0, signal: terminal().stop });
    const remote = { end: 0x9000n, atWallMs: Date.now(), timeline: 1, catalogXmin: null, isDemoted: true };
    const statusAt = (optime: bigint, isDemoted = true) => {
      const extras = { term: entries[0]!.modifyIndex, remote: { ...remote, isDemoted } };
      return some.set(`${scope}/status`, encodeStatus(aStatusWith(extras, { optime })));
    };
    await statusAt(0x8000n, false);
    const told = terminal();
    const promoted = promoteCluster({ ...access(), force: true }, told);
    await eventually(() => told.said.some((line) => line.includes('accepted writes a moment ago')), {
      what: 'the wait for word of the demotion',
    });
    await statusAt(0x8000n);
    await eventually(() => told.said.some((line) => line.startsWith('alpha is still receiving WAL')), {
      what: 'the wait',
    });
    expect(await stored('config')).toBe(config);
    await statusAt(0x9000n);
    await eventually(async () => (await stored('config')) === '{"ttl":30}', { what: 'a cluster of its own' });
    await lock('members/alpha', encodeMember(aMember('alpha', { role: 'primary' })));
    await some.set(`${scope}/status`, encodeStatus(aStatusWith({ term: entries[0]!.modifyIndex, timeline: 2 })));
    expect(await promoted).toBe(exitCodes.ok);
  });

  it('promote-cluster: says also with --force that both sites may accept writes', async () => {
    await some.set(`${scope}/config`, '{"standby_cluster":{"host":"10.1.0.1"}}');
    const told = terminal();
    expect(await promoteCluster({ ...access(), force: true }, told)).toBe(exitCodes.ok);
    expect(told.said).toContain('If the other site still runs, both will accept writes.');
  });

  it('pause and resume: once each, and with --wait until every member knows', async () => {
    const ended = pause({ ...access(), wait: true }, terminal());
    await eventually(async () => (await stored('config')) === '{"ttl":30,"pause":true}', { what: 'the pause' });
    for (const name of ['alpha', 'beta']) await lock(`members/${name}`, encodeMember(aMember(name, { pause: true })));
    expect(await ended).toBe(exitCodes.ok);
    await expect(pause({ ...access(), wait: false }, terminal())).rejects.toThrow('Cluster is already paused');
    expect(await resume({ ...access(), wait: false }, terminal())).toBe(exitCodes.ok);
    expect(await stored('config')).toBe('{"ttl":30}');
  });

  it('edit-config waits for the configuration that a managing leader is about to write', async () => {
    await remove('config');
    const extras = { ...aMember('alpha').extras!, candidacy: { unfit: null } };
    await lock('members/alpha', encodeMember(aMember('alpha', { extras })));
    const options = { ...access(), set: ['ttl=40'], pg: [], apply: null, replace: null, force: true, quiet: true };
    const ended = editConfig(options, terminal());
    expect(await Promise.race([ended, delay(1_000, 'waiting')])).toBe('waiting');
    await lock('config', '{"loop_wait":5}');
    expect(await ended).toBe(exitCodes.ok);
    expect(JSON.parse((await stored('config')) ?? '')).toEqual({ loop_wait: 5, ttl: 40 });
  });

  it('changes nothing while Consul has lost the configuration, which the leader puts back', async () => {
    await remove('config');
    await lock('members/alpha', encodeMember(aMember('alpha', { extras: null })));
    const options = { ...access(), pg: [], apply: null, replace: null, force: true, quiet: true };
    const lost = `Consul has no configuration for ${scope}`;
    await expect(pause({ ...access(), wait: false }, terminal())).rejects.toThrow(lost);
    await expect(resume({ ...access(), wait: false }, terminal())).rejects.toThrow(lost);
    await expect(editConfig({ ...options, set: ['ttl=40'] }, terminal())).rejects.toThrow(lost);
    expect(await stored('config')).toBeNull();
    const readInput = () => Promise.resolve('ttl: 40');
    expect(await editConfig({ ...options, set: [], replace: '-' }, terminal({ readInput }))).toBe(exitCodes.ok);
    expect(await stored('config')).toBe('{"ttl":40}');
  });

  it('pause --wait beside a Patroni: waits for Patroni, not only for the agents that look after slots', async () => {
    await remove('members/beta');
    await lock('members/alpha', encodeMember(aMember('alpha', { extras: null })));
    await lock('slotkeeper/members/alpha', encodeMember(aMember('alpha', { pause: true })));
    await some.set(`${scope}/config`, '{"ttl":20,"loop_wait":1,"retry_timeout":3}');
    const told = terminal();
    expect(await pause({ ...access(), wait: true }, told)).toBe(exitCodes.failure);
    expect(told.said.at(-1)).toMatch(/^alpha did not acknowledge the change/);
  });

  it('reinit --wait: ends when the server of the copy can not be started, and says why', async () => {
    const problems = [{ code: 'server_start_failed', what: 'the server could not be started: no such library' }];
    const states = ['creating replica', 'creating replica', 'start failed', 'creating replica', 'start failed'];
    const member = createServer((request, response) => {
      const state = states.length > 1 ? states.shift() : states[0];
      response.end(
        request.method === 'POST'
          ? 'reinitialize started'
          : JSON.stringify({ state, slotkeeper: { problems, reinitialized: state === 'running' } }),
      );
    });
    await new Promise<void>((resolve) => member.listen(0, '127.0.0.1', resolve));
    const { port } = member.address() as AddressInfo;
    await lock('members/beta', encodeMember(aMember('beta', { apiUrl: `http://127.0.0.1:${port}/patroni` })));
    const told = terminal();
    const options = { ...access(), members: ['beta'], fromLeader: false, wait: true, force: true };
    expect(await reinit(options, told, 3_000)).toBe(exitCodes.failure);
    expect(told.said.at(-1)).toMatch(
      /^Failed: reinitialize for member beta \(the server could not be started: no such/,
    );
    states.push('running');
    expect(await reinit(options, told, 3_000)).toBe(exitCodes.ok);
    member.close();
  });

  it('reinit --wait: fails for a member that runs on its former data again, and waits for all members at once', async () => {
    // The agents were restarted between two polls, so they have forgotten the request.
    const names = ['beta', 'gamma', 'delta'];
    const before: Record<string, string | null> = { beta: 'former', gamma: 'former', delta: null };
    const asked: string[] = [];
    const publish = (name: string, dataId: string | null) => {
      const { port } = servers[names.indexOf(name)]!.address() as AddressInfo;
      const { extras, ...member } = aMember(name, { apiUrl: `http://127.0.0.1:${port}/patroni` });
      return lock(
        `members/${name}`,
        encodeMember({ ...member, extras: { ...extras!, ...(dataId === null ? {} : { dataId }) } }),
      );
    };
    const servers = names.map((name) =>
      createServer((request, response) => {
        if (request.method !== 'POST') {
          asked.push(name);
          response.end(JSON.stringify({ state: 'running', slotkeeper: { reinitialized: false } }));
        } else void publish(name, name === 'gamma' ? 'new' : 'former').then(() => response.end('reinitialize started'));
      }),
    );
    for (const server of servers) await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    for (const name of names) await publish(name, before[name] ?? null);
    const told = terminal();
    const options = { ...access(), members: names, fromLeader: false, wait: true, force: true };
    expect(await reinit(options, told, 3_000)).toBe(exitCodes.failure);
    expect(told.said).toContain('Reinitialize is completed on: gamma');
    expect(told.said.at(-1)).toMatch(/^Failed: reinitialize for member beta \(it runs on its former data\)/);
    expect(told.said.join('\n')).toContain('member delta (it may still run on its former data)');
    expect(asked.slice(0, 3).sort()).toEqual(['beta', 'delta', 'gamma']);
    for (const server of servers) server.close();
  });

  it('what is asked of members: each for itself, and one that does not answer is told', async () => {
    const rest = await managedRest({ name: 'beta' });
    await lock('members/beta', encodeMember(aMember('beta', { apiUrl: `${rest.url}/patroni` })));
    await lock('members/alpha', encodeMember(aMember('alpha', { apiUrl: 'http://127.0.0.1:1/patroni' })));
    const told = terminal();
    const options = { ...access(), members: [], role: 'any', force: true } as const;
    expect(await reload(options, told)).toBe(exitCodes.failure);
    expect(told.said[0]).toMatch(/^Failed: reload for member alpha \(http:\/\/127\.0\.0\.1:1 does not answer/);
    expect(told.said[1]).toBe('Success: reload request received for member beta');
    expect(rest.reloads()).toBe(1);
  });
});
