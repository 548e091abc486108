import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { problemsOf } from '../../../src/agent/plan/problems.ts';
import { slotsBesidePatroni } from '../../../src/config/beside-patroni.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { setInConfig } from '../../../src/config/patch.ts';
import { readYaml } from '../../../src/config/yaml-document.ts';
import type { Ha } from '../../../src/domain/config.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import { textOf, withFixAsText, wordsOf } from '../../../src/domain/hints/hint.ts';
import { setParameter } from '../../../src/domain/hints/site.ts';
import type { Problem } from '../../../src/domain/problem.ts';
import { type Reason, sentenceOf } from '../../../src/domain/reason.ts';
import { actionOf } from '../../../src/domain/runbook/entry.ts';
import { heldReasonEntries } from '../../../src/domain/runbook/held-reasons.ts';
import { hints } from '../../../src/domain/runbook/problems.ts';
import { situationEntries } from '../../../src/domain/runbook/situations.ts';
import { slotProblems } from '../../../src/domain/runbook/slot-problems.ts';
import { slotReasonEntries, standbyReasonEntries } from '../../../src/domain/runbook/slot-reasons.ts';
import type { ServerLook, ServerSettings, ServerTrouble } from '../../../src/domain/server.ts';
import { entryOf, runbookCodes } from '../../../src/report/manual/runbook.ts';
import { protectionOf } from '../../../src/slots/view/chain.ts';
import { siteOf } from '../../../src/turn/site.ts';
import type { View } from '../../../src/turn/view.ts';
import { anyManagedView } from '../../support/arbitrary-lead.ts';
import { anyView } from '../../support/arbitrary-view.ts';
import { aManagedSelf, leadConfig, managed, managedKeys, membersKey } from '../../support/lead.ts';
import { aFailure, after, failuresOf, inTrouble, withLook, withSettings } from '../../support/situations.ts';
import { aKey, aLogicalSlot, aStandbyLook, aStatus, aView, nowMs, someKeys } from '../../support/turns.ts';
import { commandsIn } from '../../support/typed-fix.ts';

const onlyShows = /(?<!wait until )`(?:slotkeeper (?:doctor|status|slots|list)|patronictl list)`/;
const needsManage = /slotkeeper (?:reinit|restart|failover|switchover)\b/;
const replacesList = /(?:ignore_slots|synchronize_slot_names|template_databases|shared_preload_libraries|pg_hba)=/;
const altersSystem = /ALTER SYSTEM SET/;

const beside = (view: View): View => ({ ...view, config: slotsBesidePatroni(view.config ?? defaultConfig, new Set()) });
const fixOf = (view: View, code: string): string | null | undefined =>
  problemsOf(view)
    .map(withFixAsText)
    .find((problem) => problem.code === code)?.fix;

/** The generators describe well-configured servers, so this adds what provokes advice. */
function misconfigured(views: fc.Arbitrary<View>): fc.Arbitrary<View> {
  const settings: fc.Arbitrary<Partial<ServerSettings>> = fc.record(
    {
      walLevel: fc.constant('replica'),
      primarySlotName: fc.constant(''),
      hotStandbyFeedback: fc.constant(false),
      outputPlugins: fc.constant(['wal2json']),
      fsync: fc.constant(false),
      logsHints: fc.constant(false),
      synchronousCommit: fc.constant('off'),
      maxReplicationSlots: fc.constant(1),
    },
    { requiredKeys: [] },
  );
  const failing = ['set_feedback', 'alter_settings:sync_replication_slots', 'set_upstream_database'];
  return fc.tuple(views, settings, fc.subarray(failing), fc.boolean()).map(([view, wrong, failed, isBroken]) => {
    const { look, health } = view.local;
    const fault = { kind: 'storage_failed', detail: 'EIO', sinceMs: nowMs - 9_000 } as const;
    return {
      ...view,
      failures: failuresOf([...view.failures, ...failed.map((key) => [key, aFailure()] as const)]),
      local: {
        ...view.local,
        look: look === null ? null : { ...look, settings: { ...look.settings, ...wrong } },
        health: isBroken ? { ...health, fault, checkedAtMs: nowMs } : health,
      },
    };
  });
}

const viewsIn: Readonly<Record<Ha, fc.Arbitrary<View>>> = {
  observe: misconfigured(anyView),
  beside: misconfigured(anyView).map(beside),
  manage: misconfigured(
    fc.oneof(
      anyManagedView,
      anyView.map((view): View => ({ ...view, self: { ...view.self, ha: 'manage', managed: aManagedSelf() } })),
    ),
  ),
};

/** A sentence of the runbook may name a command of one mode if it also names that mode. */
const unqualified = (advice: string): string =>
  advice
    .split(/(?<=\.) /)
    .filter((sentence) => !sentence.includes('`ha: manage`'))
    .join(' ');

const actionIn = (code: string, mode?: Ha): string => wordsOf(actionOf(entryOf(code) ?? { means: '' }, mode) ?? '');

describe.each(['observe', 'beside', 'manage'] as const)('with ha: %s', (mode) => {
  test('every hint works in that mode, changes something, and keeps lists', async () => {
    const problems: Problem[] = (await fc.sample(viewsIn[mode], { numRuns: 1_000, seed: 32 })).flatMap(problemsOf);
    const codes = new Set(problems.map(({ code }) => code));
    expect([...codes]).toEqual(
      expect.arrayContaining(['wal_level', 'hot_standby_feedback', 'output_plugin_refused', 'server_broken']),
    );
    const forbidden = [
      onlyShows,
      replacesList,
      ...(mode === 'observe' ? [] : [altersSystem]),
      ...(mode === 'beside' ? [/type=physical/] : [/patronictl/]),
      ...(mode === 'manage' ? [] : [needsManage]),
    ];
    const printed = new Set(problems.map(({ code, fix }) => `${code}: ${textOf(fix ?? '')}`));
    expect([...printed].filter((text) => forbidden.some((pattern) => pattern.test(text)))).toEqual([]);
    if (mode !== 'manage')
      expect([...codes].filter((code) => needsManage.test(unqualified(actionIn(code))))).toEqual([]);
  });
});

describe('the runbook', () => {
  const adviceOf = (code: string): string => `${actionIn(code)} ${wordsOf(entryOf(code)?.inShort ?? '')}`;
  const matching = (pattern: RegExp): readonly string[] => runbookCodes.filter((code) => pattern.test(adviceOf(code)));

  test('never replaces a list, and advises ALTER SYSTEM only for the one mode that it suits', () => {
    const forOtherModes = (code: string): string =>
      [actionIn(code, 'beside'), actionIn(code, 'manage'), wordsOf(entryOf(code)?.inShort ?? '')].join(' ');
    expect(matching(replacesList)).toEqual([]);
    expect(runbookCodes.filter((code) => altersSystem.test(forOtherModes(code)))).toEqual([]);
  });

  test('names a command that only reports where it looks up another fact', () => {
    // An alert has no details, so these commands add them. The others look up a member's name, address, site or role.
    const lookUps = [
      ...Object.keys(situationEntries),
      ...['no_leader', 'not_created_by_leader', 'primary_status_unknown', 'upstream_unknown', 'does_not_lead'],
      ...['nobody_at_site', 'candidate_not_synchronous', 'reinitialize_without_leader'],
      ...['failsafe_unlisted', 'no_leader_record', 'promotion_failed'],
    ];
    expect(matching(onlyShows).filter((code) => !lookUps.includes(code))).toEqual([]);
  });

  test('on slots, names the mode with each command that needs ha: manage', () => {
    const codes = Object.keys({ ...slotProblems, ...slotReasonEntries, ...standbyReasonEntries, ...heldReasonEntries });
    expect(codes.filter((code) => needsManage.test(unqualified(adviceOf(code))))).toEqual([]);
  });

  test('restarts with a switchover, unless the problem prevents one', () => {
    expect(matching(/slotkeeper restart(?! --rolling)/)).toEqual(['synchronous_standby_names']);
  });
});

describe('setting a parameter', () => {
  test.each([
    [
      'observe',
      aView('beta'),
      "run `ALTER SYSTEM SET wal_log_hints = 'on';` on beta as a superuser, then restart PostgreSQL on beta",
    ],
    [
      'beside',
      beside(aView('beta')),
      'run `patronictl edit-config demo --pg wal_log_hints=on`, wait until `patronictl list` shows a pending restart for each member that lacks the value, then run `patronictl restart demo`',
    ],
    [
      'manage',
      managed('beta'),
      'run `slotkeeper edit-config --set postgresql.parameters.wal_log_hints=on`, then run `slotkeeper restart --rolling`',
    ],
    [
      'allow_alter_system = off',
      withSettings('beta', { forbidsAlterSystem: true }),
      "set wal_log_hints to 'on' in the server's configuration, then restart PostgreSQL on beta",
    ],
    [
      "a value in the agent's file",
      managed('beta', { self: { managed: aManagedSelf({ parameters: { wal_log_hints: 'off' } }) } }),
      "set wal_log_hints to 'on' under postgresql.parameters in the agent's file and run `slotkeeper reload`, then run `slotkeeper restart --rolling`",
    ],
  ])('%s', (_case, view, advice) => {
    expect(textOf(setParameter(siteOf(view), 'wal_log_hints', 'on', 'restart'))).toBe(
      `${advice}. Risk: a restart disconnects clients, and that of a primary interrupts writes`,
    );
  });

  test('keeps the present output plugins beside Patroni', () => {
    const view = beside(withSettings('alpha', { outputPlugins: ['wal2json'] }));
    expect(fixOf(view, 'output_plugin_refused')).toMatch(/^`patronictl .*output_plugin_libraries='wal2json, pgoutput'/);
  });
});

test('--rolling is advised only where a switchover is possible', () => {
  const restartIn = (view: View): string => wordsOf(hints.pending_restart(siteOf(view)));
  expect(restartIn(managed('alpha'))).toBe('run `slotkeeper restart --rolling --pending`');
  const paused = managed('alpha', { config: leadConfig({}, { pause: true }) });
  const alone = managed('alpha', { keys: managedKeys({ members: membersKey('alpha') }) });
  for (const view of [paused, alone]) expect(restartIn(view)).toBe('run `slotkeeper restart --pending`');
});

test.each<[ServerTrouble, boolean]>([
  ['refused', true],
  ['timeout', false],
  ['not_running', false],
  ['other', false],
])('a failed query (%s) is blamed on pg_hba.conf: %s', (trouble, isBlamed) => {
  const { health } = aView('beta').local;
  const probe = { accepts: true, processes: 'server', identity: aStandbyLook() } as const;
  const view = inTrouble('beta', { trouble, health: { ...health, probe, lockedOutSinceMs: nowMs - 9_000 } });
  expect(fixOf(view, 'login_refused')?.includes('pg_hba')).toBe(isBlamed);
});

test('a standby without a stream is advised a reinit, unless it is delayed on purpose', () => {
  const hint = (settings: ServerSettings): string | null | undefined => {
    const lead = { starving: { sinceMs: nowMs - 60_000, at: 0x1000n, from: 0x1000n } };
    const view = managed('beta', {
      look: { receiver: null, receivedLsn: 0x1000n, replayedLsn: 0x900n, settings },
      lead,
    });
    return fixOf(
      { ...view, memory: { ...view.memory, lastStatus: view.consul.keys?.status?.value ?? null } },
      'no_stream',
    );
  };
  const { settings } = aStandbyLook();
  expect(hint(settings)).toContain('reinit');
  expect(hint({ ...settings, delaysReplay: true })).toMatch(/^(?!.*reinit).*recovery_min_apply_delay/);
});

describe('a standby without a stream, where others manage the server', () => {
  const writing = someKeys({ index: 101, status: aKey(aStatus({ optime: 0x9000n }), { modifyIndex: 101 }) });
  const following = after(aView('beta'), [{ kind: 'keys', keys: someKeys() }]);
  const stuck = { receiver: null, receivedLsn: 0x1000n, replayedLsn: 0x1000n };
  const polled = (view: View, over: Partial<ServerLook>, ms: number): View =>
    after(view, [{ kind: 'look', look: aStandbyLook({ ...stuck, ...over }), startedAtMs: view.nowMs + ms }], ms);
  const starved = (ms: number, over: Partial<ServerLook> = {}): View =>
    polled(after(polled(following, over, 100), [{ kind: 'keys', keys: writing }]), over, ms);

  test("is reported with its mode's remedy, once its manager has had time to repoint it", () => {
    expect(fixOf(starved(24_000), 'no_stream')).toBeUndefined();
    expect(fixOf(starved(25_000), 'no_stream')).toMatch(
      /removed the required WAL, run `slotkeeper rejoin --rebuild` on beta/,
    );
    expect(fixOf(beside(starved(25_000)), 'no_stream')).toMatch(
      /required WAL, run `patronictl reinit demo beta`\. Risk: [^`]+$/,
    );
  });

  test('is told to create its physical slot if the primary lacks it', () => {
    const view = starved(25_000, { settings: { ...aStandbyLook().settings, primarySlotName: 'gone' } });
    expect(fixOf(view, 'no_stream')).toContain("SELECT pg_create_physical_replication_slot('gone', true);");
    expect(sentenceOf((protectionOf(view, 700) as { why: Reason }).why)).toBe('alpha has no physical slot gone');
  });

  test('is reported under an idle leader, once a dead one would have lost its key', () => {
    const idle = (ms: number, over = {}) => fixOf(polled(polled(following, over, 100), over, ms), 'no_stream');
    expect(idle(54_000)).toBeUndefined();
    expect(idle(55_000)).toContain('removed the required WAL');
    expect(idle(55_000, { receivedLsn: 0x5000n })).toBeUndefined();
  });

  test.each<[string, Partial<ServerLook>]>([
    ['restores from an archive', { settings: { ...aStandbyLook().settings, restoresFromArchive: true } }],
    ['may restore from an archive', { versionNum: 110_022 }],
    ['still replays its own WAL', { replaysOwnWal: true }],
    ['hides its stream from the agent', { privileges: { ...aStandbyLook().privileges, monitor: false } }],
  ])('is not reported if it %s', (_case, over) => {
    expect(fixOf(starved(90_000, over), 'no_stream')).toBeUndefined();
  });

  test('is reported as diverged if it has replayed beyond the end of its timeline', () => {
    const fixAt = (lsn: bigint, over: Partial<ServerLook> = {}) => {
      const view = starved(25_000, over);
      const history = aKey([{ timeline: aStandbyLook().timeline, lsn, reason: '', timestamp: null, newLeader: null }]);
      return fixOf({ ...view, consul: { ...view.consul, keys: { ...view.consul.keys!, history } } }, 'diverged');
    };
    expect(fixAt(0x900n)).toMatch(/^run `slotkeeper rejoin` on beta .*, or run `slotkeeper rejoin --rebuild` on beta/);
    expect(fixAt(0x900n, { settings: { ...aStandbyLook().settings, restoresFromArchive: true } })).toBeDefined();
    expect(fixAt(0x1000n)).toBeUndefined();
  });

  test('is not reported for the time of a failover', () => {
    const vacant = after(starved(60_000), [{ kind: 'keys', keys: { ...writing, index: 102, leader: null } }]);
    expect(fixOf(vacant, 'no_stream')).toBeUndefined();
    const led = after(polled(vacant, {}, 60_000), [{ kind: 'keys', keys: { ...writing, index: 103 } }]);
    expect(fixOf(polled(led, {}, 20_000), 'no_stream')).toBeUndefined();
  });
});

test('a shutdown that has lasted 10 s names the slots that were last active and behind', () => {
  const client = { applicationName: '', clientAddress: null, state: 'streaming', syncState: 'async' };
  const problemAfter = (ms: number, active: readonly string[]): string | undefined => {
    const slots = Object.entries({ idle: 0x1000n, slow: 0x4000n, stuck: 0x2000n, prompt: 0x5000n });
    const { local, ...view } = withLook('alpha', {
      slots: slots.map(([name, confirmedFlushLsn]) => aLogicalSlot({ name, confirmedFlushLsn })),
      replication: active.map((slotName) => ({ ...client, slotName, sentLsn: null, replayLsn: null, sinceWallMs: 0 })),
    });
    const fault = { kind: 'closed', detail: '', sinceMs: nowMs - ms } as const;
    const contact = { kind: 'broken', sinceMs: nowMs - ms, why: 'shutting down' } as const;
    const health = { ...local.health, fault, checkedAtMs: nowMs };
    const problems = problemsOf({ ...view, local: { ...local, contact, trouble: 'stopping', health } });
    return problems.find(({ code }) => code === 'server_stop_failed')?.what;
  };
  expect(problemAfter(10_000, ['slow', 'stuck', 'prompt'])).toMatch(
    /a shutdown waits for logical consumers to confirm .* active and behind: stuck and slow$/,
  );
  expect(problemAfter(10_000, ['prompt'])).toMatch(/last active: prompt$/);
  expect(problemAfter(9_999, ['stuck'])).toBeUndefined();
  expect(problemAfter(10_000, ['beta'])).toBeUndefined();
});

test('beside Patroni, a demoted primary that has no upstream yet lacks no slot', () => {
  const withoutSlot = { ...aStandbyLook().settings, primarySlotName: '' };
  expect(fixOf(beside(withLook('beta', { settings: withoutSlot })), 'primary_slot_name')).toContain('use_slots=true');
  const demoted = withLook('beta', { receiver: null, settings: { ...withoutSlot, upstreamHost: null } });
  expect(fixOf(beside(demoted), 'primary_slot_name')).toBeUndefined();
});

const barman = { name: 'barman', type: 'physical' };

test.each([
  ['beside', 'patroni_drops_slots', [barman], [barman, { type: 'logical' }]],
  ['observe', 'slots_ignored', [{ type: 'logical' }, barman], [barman]],
  ['observe', 'slots_ignored', [{}], [{ type: 'physical' }]],
] as const)('%s: the hint for %s turns ignore_slots %j into %j', (mode, code, before, after) => {
  let document: Readonly<Record<string, unknown>> = { ignore_slots: before };
  const { config } = decodeDynamicConfig(JSON.stringify(document), mode);
  const view = withLook('alpha', { versionNum: 170_000, slots: [aLogicalSlot({ name: 'billing' })] }, { config });
  const [command = ''] = commandsIn(fixOf(view, code) ?? '');
  for (const [, path = '', value = ''] of command.matchAll(/--set '([^=]+)=([^']+)'/g)) {
    const read = readYaml(value);
    document = setInConfig(document, path, 'value' in read ? read.value : null);
  }
  expect(document).toEqual({ ignore_slots: after });
});
