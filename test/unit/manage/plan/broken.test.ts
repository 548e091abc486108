import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { fold } from '../../../../src/agent/view/fold.ts';
import type { LocalNews } from '../../../../src/agent/watch/local-look.ts';
import type { ClusterKeys } from '../../../../src/domain/cluster.ts';
import type { Fault, Probe, Vitals } from '../../../../src/domain/health.ts';
import type { Role, ServerTrouble } from '../../../../src/domain/server.ts';
import type { View } from '../../../../src/turn/view.ts';
import {
  aDisk,
  aRequest,
  aTerm,
  leadConfig,
  managed,
  managedKeys,
  memberKeyOf,
  membersKey,
  term,
  vacantKeys,
} from '../../../support/lead.ts';
import { actionsOf } from '../../../support/situations.ts';
import { aKey, aMember, systemIdentifier } from '../../../support/turns.ts';

type News = (view: View) => LocalNews;

const config = leadConfig({ primaryStartTimeout: 20 });
const leader = (keys: Partial<ClusterKeys> = {}): View =>
  managed('alpha', { config, keys: managedKeys(keys), self: { registerService: true } });

function failed(trouble: ServerTrouble, over: Partial<Probe> = {}, role: Role = 'primary'): News {
  const identity = { role, systemIdentifier, timeline: 1, startedAtWallMs: 1 };
  const probe: Probe = { processes: 'server', accepts: false, identity, ...over };
  return ({ nowMs }) => ({
    kind: 'server_trouble',
    trouble,
    why: trouble,
    copyInterrupted: false,
    probed: { probe, startedAtMs: nowMs },
  });
}
const refused = failed('refused', { accepts: true });
const gone = failed('not_running', { processes: 'none', identity: null });
const checked =
  (vitals: Vitals): News =>
  () => ({ kind: 'vitals', vitals });
const faulty = (kind: Fault['kind']): News => checked({ fault: { kind, detail: kind }, isIdle: false });
const idle = checked({ fault: null, isIdle: true });
const working = checked({ fault: null, isIdle: false });
const writing: News = ({ nowMs, local: { look } }) => ({
  kind: 'look',
  startedAtMs: nowMs,
  look: { ...look!, currentLsn: look!.currentLsn! + 1n },
});

/** The view after the same observations in each of so many seconds, with the session renewed. */
function after(first: View, seconds: number, ...news: readonly News[]): View {
  let view = first;
  for (let second = 0; second < seconds; second += 1) {
    const at = { atMs: view.nowMs + 1_000, wallMs: view.nowWallMs + 1_000 };
    if (view.session.kind === 'held')
      view = fold(view, { ...at, kind: 'session', session: { ...view.session, renewedAtMs: at.atMs } });
    for (const each of news) view = fold(view, { ...at, ...each(view) });
  }
  return view;
}

/** The planned stops, by their mode, and the other actions that decide who serves. */
function steps(view: View): readonly string[] {
  return plan(view)
    .actions.filter(({ kind }) => ['stop_server', 'start_server', 'release_leader'].includes(kind))
    .map((action) => (action.kind === 'stop_server' ? action.mode : action.kind));
}

describe('a server that refuses its agent', () => {
  test('stays the primary and in the service, and is reported', () => {
    const view = after(leader(), 60, refused, idle);
    const { member, problems, actions } = plan(view);
    expect(steps(view)).toEqual([]);
    expect(member).toMatchObject({ state: 'running', role: 'primary' });
    expect(problems.map(({ code }) => code)).toContain('login_refused');
    expect(actions.find(({ kind }) => kind === 'register_service')).toMatchObject({
      service: { checkPath: '/primary' },
    });
  });

  test('publishes how far its WAL has grown, and leaves the slots as they are', () => {
    const published = (start: bigint, keys: Partial<ClusterKeys> = {}) => {
      const walSegment = { start, end: start + 0x100_0000n };
      return actionsOf(after(leader(keys), 3, failed('refused', { accepts: true, walSegment })), 'publish_status');
    };
    const before = managedKeys().status!.value!;
    const status = { ...before, optime: 0x900_0000n, extras: { ...before.extras!, ceiling: 0x2a00_0000n } };
    expect(published(0n)).toEqual([]);
    expect(published(0x900_0000n)).toMatchObject([{ status }]);
    expect(published(0x900_0000n, { status: aKey(status) })).toEqual([]);
  });

  describe('in synchronous mode', () => {
    const waiting = (members: ClusterKeys['members'], synchronousModeStrict = false, standbys = ['beta']): View => {
      const keys = managedKeys({ members, sync: aKey({ leader: 'alpha', standbys }) });
      const synchronous = leadConfig({ synchronousMode: true, synchronousModeStrict });
      return after(managed('alpha', { config: synchronous, keys }), 3, refused);
    };
    const betaIs = (state: string): ClusterKeys['members'] =>
      new Map([...membersKey('alpha'), ['beta', memberKeyOf('beta', { state })]]);
    const reported = (view: View): string | undefined =>
      plan(view).problems.find(({ code }) => code === 'no_synchronous_standby')?.what;
    const names = (view: View): unknown => actionsOf(view, 'configure_server')[0]?.plan.synchronousStandbyNames;

    test('removes a standby that is gone from the key, and only then from the setting', () => {
      for (const members of [membersKey('alpha'), betaIs('stopped')]) {
        expect(actionsOf(waiting(members), 'publish_sync')).toMatchObject([{ sync: { standbys: [] } }]);
        expect(names(waiting(members))).toContain('beta');
      }
      const alone = waiting(membersKey('alpha'), false, []);
      expect(names(alone)).toBe('');
      expect(reported(alone)).toContain('acknowledged without');
    });

    test('keeps it in strict mode or without evidence, and reports that commits wait', () => {
      for (const view of [waiting(membersKey('alpha'), true), waiting(betaIs('unknown'))]) {
        expect(actionsOf(view, 'publish_sync')).toEqual([]);
        expect(reported(view)).toContain('commits may be waiting for beta');
      }
      expect(actionsOf(waiting(betaIs('running')), 'publish_sync')).toEqual([]);
      expect(reported(waiting(betaIs('running')))).toBeUndefined();
    });
  });

  test('gets the whole primary_start_timeout when it crashes later', () => {
    const disk: News = ({ nowMs }) => ({ kind: 'disk', startedAtMs: nowMs, disk: aDisk() });
    expect(steps(after(after(leader(), 60, refused), 1, gone, disk))).toEqual(['start_server']);
  });

  test('leads again only with the data of the last term, all published WAL, and no other candidate', () => {
    const resumes = (keys: Partial<ClusterKeys>, recoveredLsn: bigint): boolean => {
      const lead = {
        guard: null,
        data: { recordedTerm: null, writtenUnder: { member: 'alpha', systemIdentifier, term } },
      };
      const first = managed('alpha', { keys: vacantKeys({ members: membersKey('alpha'), ...keys }), lead });
      const known = { ...first, memory: { ...first.memory, lastStatus: managedKeys().status!.value } };
      const view = after(known, 3, failed('refused', { accepts: true, recoveredLsn }, 'standby'));
      return plan(view).actions.some(({ kind }) => kind === 'acquire_leader');
    };
    const end = managedKeys().status!.value!.optime;
    expect(resumes({}, end)).toBe(true);
    expect(resumes({}, end - 1n)).toBe(false);
    expect(resumes({ members: membersKey('alpha', 'beta') }, end)).toBe(false);
    expect(resumes({ terms: aKey([aTerm(), aTerm({ term: term + 1, leader: 'beta' })]) }, end)).toBe(false);
  });

  test('lets a switchover expire, so that it does not happen long after the request', () => {
    const asked = leader({ failover: aRequest() });
    expect(plan(after(asked, 5, refused)).holds).toContainEqual({ subject: 'switchover', why: { code: 'locked_out' } });
    expect(plan(after(asked, 62, refused)).actions.map(({ kind }) => kind)).toContain('clear_failover');
  });

  test('is fenced beside another leader only if it is a primary', () => {
    const restarted = managed('beta', { lead: { mayWriteSinceMs: 0 } });
    expect(steps(after(restarted, 1, failed('refused', { accepts: true }, 'standby')))).toEqual([]);
    expect(steps(after(restarted, 1, failed('starting', {}, 'standby')))).toEqual([]);
    expect(steps(after(managed('beta'), 1, refused))).toEqual(['fast']);
  });
});

describe('a broken leader', () => {
  const cases: [name: string, seconds: number, news: News[]][] = [
    ['failed storage', 3, [faulty('storage_failed')]],
    ['stalled storage', 20, [faulty('storage_stalled')]],
    ['a hung postmaster', 20, [faulty('hung')]],
    ['a recovery without progress', 20, [failed('starting'), idle]],
    ['a smart shutdown', 21, [checked({ fault: { kind: 'closed', detail: '' }, isIdle: true })]],
  ];

  test.each(cases)('is stopped for %s, and not early', (_name, seconds, news) => {
    expect(steps(after(leader(), seconds, ...news))).toEqual([]);
    expect(steps(after(leader(), seconds + 1, ...news))).toEqual(['immediate']);
  });

  test.each(cases)('is kept despite %s without a successor, or during a pause', (_name, _seconds, news) => {
    expect(steps(after(leader({ members: membersKey('alpha') }), 60, ...news))).toEqual([]);
    expect(steps(after({ ...leader(), config: { ...config, pause: true } }, 60, ...news))).toEqual([]);
  });

  test('is not stopped for an observing agent, or for a Patroni that is not synchronous', () => {
    const beside = (beta: Parameters<typeof memberKeyOf>[1], standbys: string[]): readonly string[] => {
      const members = new Map([...membersKey('alpha'), ['beta', memberKeyOf('beta', beta)]]);
      const view = leader({ members, sync: aKey({ leader: 'alpha', standbys }) });
      return steps(after({ ...view, config: leadConfig({ synchronousMode: true }) }, 5, faulty('storage_failed')));
    };
    expect(beside({ extras: null }, ['beta'])).toEqual(['immediate']);
    expect.soft(beside({ extras: null }, [])).toEqual([]);
    expect(beside({ extras: { ...aMember('beta').extras!, observes: true } }, ['beta'])).toEqual([]);
  });

  test('is not one that is slow', () => {
    expect(steps(after(leader(), 60, failed('starting'), working))).toEqual([]);
    expect(steps(after(leader(), 60, failed('timeout'), working))).toEqual([]);
    expect(steps(after(leader(), 60, writing, faulty('storage_stalled')))).toEqual([]);
  });

  test('releases the key without its disk, but only when no process is left', () => {
    const view = after(leader(), 5, faulty('storage_failed'));
    const action = plan(view).actions.find(({ kind }) => kind === 'stop_server')!;
    const stopping = fold(view, { kind: 'started', action, atMs: view.nowMs, wallMs: view.nowWallMs });
    expect(steps(after(stopping, 1, failed('stopping', { processes: 'orphans', identity: null })))).toEqual([]);
    expect(steps(after(stopping, 1, gone))).toEqual(['release_leader']);
  });

  test('obeys a manual failover, unless the candidate is absent', () => {
    const asked = (candidate: string): View => leader({ failover: aRequest({ leader: null, candidate }) });
    expect(steps(after(asked('beta'), 4, failed('timeout')))).toEqual(['immediate']);
    expect(steps(after(asked('beta'), 4, refused))).toEqual(['fast']);
    expect(steps(after(asked('nobody'), 4, failed('timeout')))).toEqual([]);
  });

  test('gives backends a moment to exit after their postmaster', () => {
    expect(steps(after(leader(), 1, failed('stopping', { processes: 'orphans', identity: null })))).toEqual([]);
  });

  test('has backends terminated that outlive the postmaster', () => {
    expect(steps(after(leader(), 4, failed('stopping', { processes: 'orphans', identity: null })))).toEqual([
      'immediate',
    ]);
  });
});
