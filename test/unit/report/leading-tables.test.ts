import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { plan } from '../../../src/agent/plan/plan.ts';
import { leadershipStates, serverStates } from '../../../src/manage/plan/states.ts';
import { eventsBetween } from '../../../src/report/changes/events.ts';
import { leadingDocument, leadingTables } from '../../../src/report/manual/leading-tables.ts';
import { wordsOf } from '../../../src/report/words/wording.ts';
import { managed, vacantKeys } from '../../support/lead.ts';
import { after } from '../../support/situations.ts';

test('the document says what the agent goes by', async () => {
  const written = await readFile(new URL('../../../src/manage/LEADING.md', import.meta.url), 'utf8');
  // slotkeeper explain --markdown > src/manage/LEADING.md
  expect(written).toBe(leadingDocument(leadingTables()));
});

test('every state is in the tables, and says what is done', () => {
  const { leadership, server } = leadingTables();
  expect(leadership.map(({ state }) => state)).toEqual(Object.keys(leadershipStates));
  expect(server.map(({ state }) => state)).toEqual(Object.keys(serverStates));
  for (const { does } of server) expect(Object.keys(does)).toEqual(Object.keys(leadershipStates));
});

test('a change of who leads is logged in the words of its table', () => {
  const before = managed('beta');
  const vacant = after(before, [{ kind: 'keys', keys: vacantKeys() }]);
  const turnOf = (view: typeof before) => ({ view, plan: plan(view) });
  const event = eventsBetween(turnOf(before), turnOf(vacant)).find(({ kind }) => kind === 'leadership_changed');
  expect(event).toMatchObject({ kind: 'leadership_changed', from: 'following', to: 'vacant', leader: null });
  expect(wordsOf(event!, 'beta').text).toMatch(/^There is no leader: alpha /);
});
