import { describe, expect, test } from 'vitest';
import { assessmentFrom } from '../../../src/agent/plan/outlook.ts';
import { restartAdvice } from '../../../src/agent/plan/restart-advice.ts';
import { sizeText } from '../../../src/base/size.ts';
import type { ClusterKeys, SlotHistoryEntry } from '../../../src/domain/cluster.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import { textOf, withFixAsText } from '../../../src/domain/hints/hint.ts';
import type { SlotVerdict } from '../../../src/domain/slot.ts';
import { actionsIn, actionsSection } from '../../../src/report/page/actions.ts';
import { settingsOf, waitingIn } from '../../../src/report/page/configuration.ts';
import { eventsSection } from '../../../src/report/page/events.ts';
import { failoversSection } from '../../../src/report/page/failovers.ts';
import { html, idOf } from '../../../src/report/page/html.ts';
import { lineChart } from '../../../src/report/page/line-chart.ts';
import { branches } from '../../../src/report/page/members.ts';
import { sectionsOf, titleOf } from '../../../src/report/page/page.ts';
import { sampleOf, type Seen, seenOf } from '../../../src/report/page/seen.ts';
import { matrixOf } from '../../../src/report/page/slots.ts';
import { tasksIn } from '../../../src/report/page/todo.ts';
import { failoversOf } from '../../../src/report/summaries/failovers.ts';
import { consumerGone, earlier, states } from '../../suites/page/states.ts';
import { aKey, nowMs, nowWallMs } from '../../support/turns.ts';

type StateName = keyof typeof states;

const seenIn = (name: StateName, access: Seen['access'] = null): Seen =>
  seenOf({ turn: states[name].turn, turnAtMs: nowMs, nowMs, nowWallMs }, access);
const keysIn = (name: StateName): ClusterKeys => states[name].turn.view.consul.keys!;
const pageOf = (name: StateName): Readonly<Record<string, string>> => {
  const sections = sectionsOf({ seen: seenIn(name), samples: [], lines: [], gone: [] });
  return Object.fromEntries(sections.map(({ id, content }) => [id, content.text]));
};
const withoutTags = (text: string): string => text.replaceAll(/<[^>]*>/g, '').replaceAll(/\s+/g, ' ');

describe('what comes from outside', () => {
  test('can neither begin a tag nor end an attribute', () => {
    const name = `"><script>'&`;
    expect(html`<p title="${name}">${name}</p>`.text).toBe(
      '<p title="&quot;&gt;&lt;script&gt;&#39;&amp;">&quot;&gt;&lt;script&gt;&#39;&amp;</p>',
    );
  });

  test('loses what looks like a password, and characters that hide others', () => {
    expect(html`${'postgres://me:secret@host a\u202Eb'}`.text).toBe('postgres://***@host a\\u202eb');
  });

  test('gives names to elements that no other name gives', () => {
    const ids = [
      idOf('cell', 'a-b', 'c'),
      idOf('cell', 'a', 'b-c'),
      idOf('cell', 'A_b', 'c'),
      idOf('cell', 'a b', 'c'),
    ];
    expect(new Set(ids).size).toBe(ids.length);
    expect(ids.join('')).toMatch(/^[a-z0-9_-]+$/);
  });

  test('is text everywhere on the page', () => {
    const page = Object.values(pageOf('odd names')).join('');
    expect(page).not.toMatch(/<img|<script|<b>bold|<i>|secret/);
    expect(page).toContain('&lt;img src=x onerror=alert(1)&gt;');
  });
});

describe('the first glance', () => {
  test('says who leads, since when, and the same sentence as everywhere else', () => {
    const { top = '', outlook = '' } = pageOf('healthy');
    expect(withoutTags(top)).toContain('shop Leader: node1 since 2026-01-02 02:23:05 UTC');
    expect(withoutTags(outlook)).toContain(
      'If the primary (node1) died now: node2 (or node3, if it has more WAL by then)',
    );
    expect(outlook).toContain('class="good"');
  });

  test('says since when nobody leads', () => {
    expect(withoutTags(pageOf('failing over')['top'] ?? '')).toContain('No leader since 2026-01-02 03:04:01 UTC');
  });

  test('does not say who leads while Consul does not answer', () => {
    const { top = '', outlook = '', members = '', slots = '', events = '' } = pageOf('Consul gone');
    expect(withoutTags(top)).toContain('Leader unknown Consul has not answered since 2026-01-02 03:02:30 UTC.');
    expect(withoutTags(top)).toContain('PostgreSQL on node2 is running as a standby.');
    expect(top + outlook + events).not.toContain('node1');
    expect(withoutTags(members + slots)).not.toMatch(/(?<!was )(leader|primary)|connected/);
    expect(titleOf(seenIn('Consul gone'))).toBe('shop: leader unknown');
  });

  test('has a bar for a running clone, which is to be awaited and not restarted', () => {
    const { progress = '', todo = '', members = '' } = pageOf('cloning');
    expect(withoutTags(progress)).toContain(
      'Cloning node4 from node1 12 GB of 30 GB (40%), 120 MB/s, about 3 min left',
    );
    expect(progress).toContain('value="40"');
    expect(withoutTags(todo)).toMatch(/its data is being rebuilt.*wait until it streams/is);
    expect(withoutTags(members.split('id="member-node4"')[1] ?? '')).toContain('its data is being copied');
  });

  test('has a slot that is about to be invalidated as an urgent task, and first in the table', () => {
    const seen = seenOf({ turn: consumerGone.turn, turnAtMs: nowMs, nowMs, nowWallMs }, null);
    expect(tasksIn(seen, assessmentFrom(seen))).toMatchObject([
      { isUrgent: true, what: 'max_slot_wal_keep_size will soon invalidate search (4 kB behind)' },
    ]);
    const slots = sectionsOf({ seen, samples: [], lines: [], gone: [] }).find(({ id }) => id === 'slots');
    expect(withoutTags(slots?.content.text ?? '')).toMatch(
      /Retained WAL search .*?disconnected since 2026-01-02 02:55:05 UTC last: search-cdc at 10.0.4.14 ?4 kB ?in about 34 min \(2 GB left\)/,
    );
  });

  test.each([
    ['healthy', 'good'],
    ['at risk', 'poor'],
    ['failing over', 'bad'],
    ['split', 'bad'],
    ['Consul gone', 'bad'],
  ] as const)('with the cluster %s the sentence is marked as %s', (name, look) => {
    expect(pageOf(name)['outlook']).toContain(`class="${look}"`);
  });
});

describe('what to do first', () => {
  const tasks = (name: StateName) => tasksIn(seenIn(name), assessmentFrom(seenIn(name)));

  test('is nothing where all is well', () => {
    expect(tasks('healthy')).toEqual([]);
  });

  test.each(Object.keys(states) as StateName[])('is something wherever the sentence warns: %s', (name) => {
    const seen = seenIn(name);
    expect(tasks(name).length > 0).toBe(assessmentFrom(seen).health !== 'ok');
  });

  test.each([
    ['paused', { pause: true }, '`slotkeeper resume`'],
    ['alone', {}, 'add a standby, and start an agent there'],
  ] as const)('is that nobody could take over from a leader who is %s', (what, over, fix) => {
    const seen = seenIn('healthy');
    const keys = keysIn('healthy');
    const members = what === 'alone' ? new Map([...keys.members].slice(0, 1)) : keys.members;
    const consul = { ...seen.consul, keys: { ...keys, members, config: aKey({ ...defaultConfig, ...over }) } };
    const found = tasksIn({ ...seen, consul }, assessmentFrom({ consul, writing: null }));
    expect(found.map(withFixAsText)).toMatchObject([{ isUrgent: what === 'alone', fix }]);
  });

  test('is a member whose key Consul has dropped, which the picture shows, too', () => {
    const gone = [{ name: 'node4', lastSeenWallMs: nowWallMs }];
    const healthy = seenIn('healthy');
    const roster = aKey(new Map([['node4', { connUrl: null, lastSeenWallMs: nowWallMs }]]));
    const seen = { ...healthy, consul: { ...healthy.consul, keys: { ...keysIn('healthy'), roster } } };
    const sections = sectionsOf({ seen, samples: [], lines: [], gone });
    const [todo, members] = ['todo', 'members'].map((name) =>
      withoutTags(sections.find(({ id }) => id === name)?.content.text ?? ''),
    );
    expect(todo).toContain('node4: its agent is not in Consul');
    expect(members).toContain('node4 agent missing, last seen 2026-01-02 03:04:05 UTC');
  });

  test('is two primaries, once, before anything else', () => {
    const [first, ...others] = tasks('split');
    expect(first).toMatchObject({
      isUrgent: true,
      what: expect.stringContaining('node1, node3') as string,
      code: 'two_primaries',
    });
    expect(others.filter(({ code }) => code === 'two_primaries')).toEqual([]);
  });

  test('is a silent Consul, with the reason', () => {
    expect(tasks('Consul gone')[0]).toMatchObject({ subject: 'Consul', code: 'consul_silent' });
  });

  test('is what keeps slots from a standby, with the command that mends it', () => {
    const found = tasks('at risk').find(({ what }) => what.startsWith('billing and search'));
    expect(found).toMatchObject({ isUrgent: false, code: 'not_here' });
    expect(textOf(found?.fix ?? null)).toContain('slotkeeper edit-config --set failover_slots.restart=allow');
  });

  test('is one thing for one slot, whoever else reports the same cause', () => {
    expect(tasks('at risk')).toMatchObject([
      { subject: 'node3', what: expect.stringContaining('audit: lost') as string },
      { subject: 'Cluster', what: expect.stringMatching(/^billing and search would be lost/) as string },
    ]);
    const { problems, ...seen } = seenIn('at risk');
    const own = { code: 'restart_never', severity: 'warning', what: 'billing and search', fix: null } as const;
    expect(tasksIn({ ...seen, problems: [...problems, own] }, assessmentFrom({ ...seen }))).toHaveLength(2);
  });

  test('names the problems that other members report, in the words of the runbook', () => {
    const keys = keysIn('healthy');
    const node3 = keys.members.get('node3')!;
    const value = { ...node3.value!, extras: { ...node3.value!.extras!, problems: ['primary_slot_name'] } };
    const members = new Map([...keys.members, ['node3', { ...node3, value }]]);
    const seen = { ...seenIn('healthy'), consul: { ...seenIn('healthy').consul, keys: { ...keys, members } } };
    expect(tasksIn(seen, assessmentFrom(seen))).toMatchObject([
      { subject: 'node3', code: 'primary_slot_name', what: expect.stringContaining('physical slot') as string },
    ]);
  });
});

describe('slots on members', () => {
  test('the worst come first, each with its verdict on each member', () => {
    const rows = matrixOf(seenIn('at risk'));
    expect(rows.map(({ slot, cells }) => [slot, ...cells.map(({ kind }) => kind)])).toEqual([
      ['audit', 'primary', 'ready', 'lost'],
      ['billing', 'primary', 'not_ready', 'not_ready'],
      ['search', 'primary', 'not_ready', 'ready'],
      ['orders', 'primary', 'ready', 'ready'],
    ]);
  });

  test('a slot that the primary has not created is not ready on the standbys, rather than unknown', () => {
    const seen = seenIn('healthy');
    const keys = seen.consul.keys!;
    const leader = keys.members.get('node1')!;
    const verdict = { kind: 'not_ready', reason: { code: 'not_created' } } as const;
    const slots = new Map(leader.value!.slots).set('new', { slot: 'new', type: 'logical', verdict, position: null });
    const members = new Map(keys.members).set('node1', { ...leader, value: { ...leader.value!, slots } });
    const [row] = matrixOf({ ...seen, consul: { ...seen.consul, keys: { ...keys, members } } });
    expect(row?.cells.map(({ kind }) => kind)).toEqual(['not_ready', 'not_ready', 'not_ready']);
  });
});

test('nothing is claimed of the slots on a member that is not there', () => {
  const [row] = matrixOf(seenIn('failing over'));
  expect(row?.cells.map(({ member, kind }) => [member, kind])).toEqual([
    ['node1', 'away'],
    ['node2', 'ready'],
    ['node3', 'ready'],
  ]);
});

describe('who streams from whom', () => {
  test('follows a cascade, the leader first', () => {
    const named = (all: ReturnType<typeof branches>): unknown =>
      all.map(({ name, below }) => (below.length === 0 ? name : [name, named(below)]));
    expect(named(branches(keysIn('fifty slots on eight members')))).toEqual([
      ['node1', ['node2', ['node3', ['node5', ['node6', ['node7']]]], 'node4', 'node8']],
    ]);
  });

  test('says at which site each one is', () => {
    const { members = '' } = pageOf('healthy');
    expect([...members.matchAll(/class="site">([^<]*)/g)].map(([, site]) => site)).toEqual(['fra', 'fra', 'ams']);
  });

  test('shows members that say to stream from each other once', () => {
    const keys = keysIn('healthy');
    const circle = new Map(
      [...keys.members].map(([name, key]) => {
        const upstream = { node1: null, node2: 'node3', node3: 'node2' }[name] ?? null;
        return [name, { ...key, value: { ...key.value!, extras: { ...key.value!.extras!, upstream } } }] as const;
      }),
    );
    expect(branches({ ...keys, members: circle })).toEqual([
      { name: 'node1', below: [] },
      { name: 'node2', below: [{ name: 'node3', below: [] }] },
    ]);
  });
});

describe('whether a server may be restarted now', () => {
  test('one of two standbys may', () => {
    expect(restartAdvice(keysIn('healthy'), 'node2')).toEqual({ may: 'yes', why: null });
  });

  test('the leader hands over first', () => {
    expect(restartAdvice(keysIn('healthy'), 'node1')).toMatchObject({ may: 'no' });
  });

  test('a leader whom nobody can follow can not, and may at that cost', () => {
    const keys = keysIn('healthy');
    const members = new Map([...keys.members].slice(0, 1));
    expect(restartAdvice({ ...keys, members }, 'node1')).toMatchObject({ may: 'at_a_cost' });
  });

  test('the only one that could take over may at that cost, also where another one is there that lags', () => {
    const why =
      'no standby can take over meanwhile: node3 cannot lead: it is 858 MB behind, and maximum_lag_on_failover allows 1 MB';
    expect(restartAdvice(keysIn('at risk'), 'node2')).toEqual({ may: 'at_a_cost', why });
  });

  test('one that others stream from may at their cost', () => {
    const why = 'node5, node6 and node7 receive no WAL meanwhile';
    expect(restartAdvice(keysIn('fifty slots on eight members'), 'node3')).toEqual({ may: 'at_a_cost', why });
  });

  test('none may while another one restarts', () => {
    const keys = keysIn('healthy');
    const node3 = keys.members.get('node3')!;
    const members = new Map(keys.members).set('node3', { ...node3, value: { ...node3.value!, state: 'restarting' } });
    expect(restartAdvice({ ...keys, members }, 'node2')).toEqual({ may: 'no', why: 'node3 is restarting now' });
  });

  test('one whose slots the others lack may at their cost', () => {
    const keys = keysIn('healthy');
    const node3 = keys.members.get('node3')!;
    const gone: SlotVerdict = {
      ...{ slot: 'orders', type: 'logical', position: null },
      verdict: { kind: 'not_ready', reason: { code: 'not_here', cause: null } },
    };
    const isBehind = { replicationState: 'in archive recovery', slots: new Map([['orders', gone]]) };
    const members = new Map(keys.members).set('node3', { ...node3, value: { ...node3.value!, ...isBehind } });
    const advice = restartAdvice({ ...keys, members }, 'node2');
    expect(advice.may).toBe('at_a_cost');
    expect(advice.why).toContain('orders');
  });
});

test('older events are there when somebody asks for them', () => {
  const lines = Array.from({ length: 40 }, (_, at) => ({
    ...{ atWallMs: nowWallMs + at, level: 'info' as const, text: `event ${at}.`, code: 'held' },
  }));
  const [shown = '', earlier = ''] = eventsSection(lines, seenIn('healthy')).text.split('id="earlier-events"');
  expect(shown.match(/event \d+\./g)?.at(0)).toBe('event 39.');
  expect(earlier.match(/event \d+\./g)?.at(-1)).toBe('event 0.');
  expect(withoutTags(earlier)).toContain('25 earlier');
});

describe('failovers', () => {
  test('name who led before', () => {
    expect(withoutTags(pageOf('healthy')['failovers'] ?? '')).toContain('node1 took over from node3 timeline 4');
  });

  test('tell how much went with the site whose place was taken', () => {
    const [last] = keysIn('healthy').slotHistory!.value!.slice(-1);
    const formerSite = { reached: 0x10n, end: 0x20n, heardAt: '2026-01-02T03:04:05.000Z' };
    const withSite = { ...keysIn('healthy'), slotHistory: aKey([{ ...last!, formerSite }]) };
    expect(withoutTags(failoversSection(withSite).text)).toContain('This cluster has its WAL up to 0/10');
  });

  test('are told from both histories, newest first', () => {
    expect(
      failoversOf(keysIn('healthy')).map(({ timeline, leader, slots }) => [timeline, leader, slots !== null]),
    ).toEqual([
      [4, 'node1', true],
      [3, 'node3', true],
      [2, 'node2', false],
    ]);
  });

  test('a loss without a promotion is no change of the leader', () => {
    const keys = keysIn('healthy');
    const loss: SlotHistoryEntry = {
      ...{ timeline: 4, leader: 'node1', timestamp: new Date(nowWallMs).toISOString(), slots: [] },
      gaps: [{ slot: 'orders', from: 1n, to: null, why: 'dropped' }],
    };
    const slotHistory = { ...keys.slotHistory!, value: [...keys.slotHistory!.value!, loss] };
    const { failovers = '', top = '' } = Object.fromEntries(
      sectionsOf({
        seen: { ...seenIn('healthy'), consul: { ...seenIn('healthy').consul, keys: { ...keys, slotHistory } } },
        samples: [],
        lines: [],
        gone: [],
      }).map(({ id, content }) => [id, withoutTags(content.text)]),
    );
    expect(failovers).toContain(
      'node1 recorded lost changes timeline 4 orders lost all changes since its last position: dropped',
    );
    expect(top).toContain('Leader: node1 since 2026-01-02 02:23:05 UTC');
  });
});

describe('the configuration', () => {
  test('names what waits for a restart, and where', () => {
    expect(waitingIn(keysIn('at risk'))).toEqual([
      { setting: 'max_connections', from: '100', to: '400', members: ['node3'] },
    ]);
  });

  test('has its settings as edit-config takes them', () => {
    expect(settingsOf({ ttl: 30, slots: { orders: { type: 'logical' } }, ignore_slots: [], pause: null })).toEqual([
      ['ttl', '30'],
      ['slots.orders.type', 'logical'],
      ['ignore_slots', '[]'],
    ]);
  });
});

describe('what can be done from the page', () => {
  const access = { needsPassword: true, needsCertificate: false, hasCommands: true };
  const names = (seen: Seen) => actionsIn(seen).map(({ name }) => name);

  test('is nothing where nobody can show who he is, and it says why', () => {
    expect(actionsIn(seenIn('healthy'))).toEqual([]);
    expect(pageOf('healthy')['actions']).toContain('restapi.authentication');
  });

  test('is what slotkeeper does to a cluster that it leads, and what is set for all', () => {
    expect(names(seenIn('healthy', access))).toEqual(['switchover', 'restart', 'reinitialize', 'pause', 'declare']);
  });

  test('is only what is set for all where something else leads', () => {
    expect(names(seenIn('healthy', { ...access, hasCommands: false }))).toEqual(['declare']);
  });

  test('is no restart where the page says that there should be none, and it says why', () => {
    expect(names(seenIn('failing over', access))).toEqual(['pause', 'declare']);
    const { text } = actionsSection(seenIn('at risk', access));
    expect(text).not.toContain('Restart node1');
    expect(text).toContain('Do not restart node1 now: it is the leader; switch over first.');
    expect(names(seenIn('Consul gone', access))).toEqual([]);
    expect(actionsSection(seenIn('Consul gone', access)).text).toContain('while the state of the cluster is unknown');
  });

  test('does not copy the leader anew', () => {
    expect(names(seenIn('at risk', access))).not.toContain('reinitialize');
  });

  test('takes the name of the cluster, and nothing like it', () => {
    const seen = seenIn('healthy', access);
    const { text } = actionsSection({ ...seen, self: { ...seen.self, scope: 'a.b-c' } });
    const [, pattern = ''] = /name="confirmation"[^>]*pattern="([^"]*)"/.exec(text) ?? [];
    const matches = (typed: string) => new RegExp(`^(?:${pattern})$`, 'v').test(typed);
    expect([matches('a.b-c'), matches('aXb-c'), matches('a.b')]).toEqual([true, false, false]);
  });

  test('names to the script the member that it names to the reader', () => {
    const { self, ...seen } = seenIn('healthy', access);
    const { text } = actionsSection({ ...seen, self: { ...self, name: 'näme 2' } });
    expect(text).toContain('Restart näme 2…');
    expect(text).toMatch(/<form\s+data-action="restart"\s+data-member="n%C3%A4me%202"/);
  });

  test('says for each candidate what would be lost', () => {
    const text = withoutTags(actionsSection(seenIn('at risk', access)).text);
    expect(text).toContain('node2 would lose billing and search');
    expect(text).toContain('node3 it is 858 MB behind');
  });
});

describe('charts', () => {
  test('are made from what the leader has published', () => {
    const { written, lags, kept } = sampleOf(earlier(1_500).view.consul.keys, 0);
    expect(lags.get('node3')).toBe(701_000_000);
    expect([...lags.keys()]).toEqual(['node2', 'node3']);
    expect(kept.get('audit')).toBe(9_000_000);
    expect(written).toBeGreaterThan(0);
  });

  test('say in words what they show, and leave out what is not known', () => {
    const points = [5, null, 1, 3].map((value, minute) => ({ atWallMs: minute * 60_000, value }));
    const { text } = lineChart({ title: 'Lag', series: [{ name: 'a', points }], least: 10, say: sizeText }, 180_000);
    expect(text).toContain('aria-label="Lag in the last 10 minutes. a: peak 5 B, now 3 B"');
    expect(text).toContain('d="M420.0 68.8M540.0 93.8L600.0 81.3"');
    expect(text).toContain('<span>16 B</span><span>8 B</span><span>0 B</span>');
  });

  test('draw the highest of many series', () => {
    const series = Array.from({ length: 9 }, (_, value) => ({
      ...{ name: `s${value}`, points: [0, 1].map((atWallMs) => ({ atWallMs, value })) },
    }));
    const { text } = lineChart({ title: 'Lag', series, least: 1, say: sizeText }, 1);
    expect(withoutTags(text).match(/s\d/g)).toEqual(['s3', 's4', 's5', 's6', 's7', 's8']);
  });

  test.each([
    [0, '0 B'],
    [1_023, '1023 B'],
    [1_536, '1.5 kB'],
    [16_777_216, '16 MB'],
    [5_000_000_000_000, '4.5 TB'],
  ])('%d bytes are %s', (count, said) => expect(sizeText(count)).toBe(said));
});
