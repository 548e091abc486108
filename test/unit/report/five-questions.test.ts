import { expect, test } from 'vitest';
import { sayOutlook } from '../../../src/agent/plan/outlook-words.ts';
import { outlookOfView } from '../../../src/agent/plan/outlook.ts';
import { summarize } from '../../../src/commands/status/cluster-summary.ts';
import { statusLines } from '../../../src/commands/status/status.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { sectionsOf } from '../../../src/report/page/page.ts';
import { seenOf } from '../../../src/report/page/seen.ts';
import { states } from '../../suites/page/states.ts';
import { nowMs, nowWallMs } from '../../support/turns.ts';

// Who leads? Is any consumer at risk, and why? What happened last night? May I restart node2 now? What do I do first?

type StateName = keyof typeof states;

const keysIn = (name: StateName): ClusterKeys => states[name].turn.view.consul.keys!;

/** The answers to the first two, and to that about node2. */
const answers: Readonly<Partial<Record<StateName, readonly [sentence: string, restart: string]>>> = {
  healthy: [
    'If the primary (node1) died now: node2 (or node3, if it has more WAL by then) takes over in about a second (30 s if the host is gone); all 4 slots survive.',
    'safe now',
  ],
  'at risk': [
    'If the primary (node1) died now: node2 takes over in about 3 s (30 s if the host is gone); 2 of 4 slots survive. Slots billing and search ' +
      'would be lost, because they are not on node2 yet. Hint: let its consumer read a new change, or run ' +
      '`slotkeeper edit-config --set failover_slots.restart=allow`. ' +
      'Risk: each standby restarts once for a slot that needs a file copy, as every slot does before PostgreSQL 16. Commits that need that standby wait meanwhile. Without postgresql.commands, a server that systemd started then runs outside its unit.',
    'possible, but no standby can take over meanwhile: node3 cannot lead: it is 858 MB behind, and maximum_lag_on_failover allows 1 MB',
  ],
  'a lone standby far behind': [
    'If the primary (node1) died now: no standby takes over, because node2 cannot lead: it is 858 MB behind, and maximum_lag_on_failover allows 1 MB.',
    'possible, but no standby can take over even now',
  ],
  'far behind as allowed': [
    'If the primary (node1) died now: node2 takes over in about a second (30 s if the host is gone); all 4 slots survive.',
    'possible, but a failover meanwhile would lose the last 858 MB of WAL',
  ],
  'failing over': [
    'There is no leader, and clients cannot write: node2 (or node3, if it has more WAL by then) is about to take over; every slot is ready there.',
    'not now: there is no leader',
  ],
  split: [
    'node1 and node3 are primaries at the same time. Writes to one do not reach the others. ' +
      'Hint: node3 was promoted (timeline 5), and only it has the writes that it has accepted since; ' +
      'stop PostgreSQL on node1 (host node1.test), and copy its data directory, because clients may have written there too. ' +
      'Risk: the commits that only the stopped server has are then on no running one.',
    'not now: there are several primaries',
  ],
  'Consul gone': [
    'Consul does not answer. The outcome of a failover is unknown. Clients can write only while node1 itself reaches Consul.',
    'not now: Consul does not answer',
  ],
  paused: [
    'If the primary (node1) died now: no standby takes over, because the cluster is paused. Hint: `slotkeeper resume`.',
    'safe now',
  ],
};

test.each(Object.entries(answers))('%s', (name, [sentence, restart]) => {
  const { view } = states[name as StateName].turn;
  expect(sayOutlook(outlookOfView(view))).toBe(sentence);
  const seen = seenOf({ turn: states[name as StateName].turn, turnAtMs: nowMs, nowMs, nowWallMs }, null);
  const page = sectionsOf({ seen, samples: [], lines: [], gone: [] });
  const members = page.find(({ id }) => id === 'members')?.content.text ?? '';
  const [, card = ''] = members.split('id="member-node2"');
  expect(card.replaceAll(/<[^>]*>/g, ' ').replaceAll(/\s+/g, ' ')).toContain(`restart ${restart} `);
});

test('the terminal has all of them on one screen', () => {
  const keys = keysIn('at risk');
  const { members } = summarize('shop', keys, []);
  const lines = statusLines({ keys, wrong: [], members }, { columns: 80, colour: false });
  const text = lines.join('\n');
  expect(lines.length).toBeLessThan(50);
  expect(text).toMatch(/^billing and search would be lost[^]*\nIf the primary \(node1\) died now/);
  expect(text).toMatch(/billing +\| is lost +\| node2: not on this standby yet/);
  expect(text).toContain('2026-01-02 02:23 UTC: node1 took over from node3. Cause: crash of PostgreSQL.');
  expect(text).toContain('All 4 slots were ready');
  expect(text).toMatch(/node2 .*\n.*Restart: possible, but no standby can take over meanwhile/);
  expect(text).toContain('slotkeeper edit-config --set failover_slots.restart=allow');
});
