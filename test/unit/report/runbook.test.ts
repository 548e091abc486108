import { readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { subjectEntries } from '../../../src/cluster/concern.ts';
import { explain } from '../../../src/commands/reference/explain.ts';
import { processTerminal } from '../../../src/commands/terminal/terminal.ts';
import { wordsOf } from '../../../src/domain/hints/hint.ts';
import { actionsOf, type Entry, riskSentenceOf } from '../../../src/domain/runbook/entry.ts';
import { problemEntries } from '../../../src/domain/runbook/problems.ts';
import { symptoms } from '../../../src/domain/runbook/symptoms.ts';
import { entryOf, runbookCodes, runbookDocument } from '../../../src/report/manual/runbook.ts';
import { runbookPage } from '../../../src/report/page/runbook-page.ts';

const root = new URL('../../../', import.meta.url);

function said(code: string, how: { readonly json?: boolean } = {}) {
  const lines: string[] = [];
  const terminal = processTerminal(process, new AbortController().signal);
  const add = (line: string) => void lines.push(line);
  const ended = explain({ code, json: false, markdown: false, ...how }, { ...terminal, out: add, err: add });
  return { ended, text: lines.join('\n') };
}

test('the document has the entries as they are declared', async () => {
  // slotkeeper explain all --markdown > docs/runbook.md
  expect(await readFile(new URL('docs/runbook.md', root), 'utf8')).toBe(runbookDocument());
});

const indexed: readonly string[] = symptoms.flatMap(({ codes }) => codes);

test.each([
  ['document', runbookDocument(), /\]\(#(\w+)\)/g, /^### (\w+)$/gm],
  ['page', runbookPage(), /<a href="#(\w+)">/g, /<section id="(\w+)">/g],
])('the %s starts with the index by symptom, and each code in it links to an entry', (_, text, link, entry) => {
  const codesOf = (part: string, pattern: RegExp) => [...part.matchAll(pattern)].map(([, code]) => code);
  expect(codesOf(text.slice(0, text.search(entry)), link)).toEqual(indexed);
  const entries = codesOf(text, entry);
  expect(indexed.filter((code) => !entries.includes(code))).toEqual([]);
});

test('every entry is short: sentences of at most 35 words', () => {
  const textsOf = (entry: Entry): readonly string[] =>
    [entry.means, entry.byItself, ...actionsOf(entry), riskSentenceOf(entry), entry.inShort, entry.over]
      .concat(entry.details)
      .map((text) => wordsOf(text ?? ''));
  const long = runbookCodes.flatMap((code) =>
    textsOf(entryOf(code)!).flatMap((text) =>
      text
        .replaceAll(/`[^`]*`/g, 'x')
        .split(/[.:] /)
        .filter((sentence) => sentence.split(' ').length > 35),
    ),
  );
  expect(long).toEqual([]);
});

test('no entry is for a problem that nobody reports', () => {
  const files = readdirSync(new URL('src/', root), { recursive: true, encoding: 'utf8' });
  const source = files
    .filter((name) => name.endsWith('.ts') && !name.includes('runbook'))
    .map((name) => readFileSync(new URL(`src/${name}`, root), 'utf8'))
    .join('\n');
  // Some codes are put together: `config_` and the kind of the mistake, what was tried and `_failed`.
  const isReported = (code: string): boolean =>
    [code, code.replace(/^config_|_failed$/, '')].some((word) => source.includes(`'${word}'`));
  expect(Object.keys(problemEntries).filter((code) => !isReported(code))).toEqual([]);
});

test('explain says what a code means and what to do, in words and for programs', () => {
  expect(said('gate_waits').text).toMatch(
    /^gate_waits: Consumers receive no new changes.*\n {2}Action: {8}Start those standbys/,
  );
  expect(JSON.parse(said('lease_short', { json: true }).text)).toEqual({
    ...{ code: 'lease_short', means: 'The lease must be renewed first.' },
    ...{ by_itself: null, to_do: null, risk: null, over: null },
  });
});

test('the details of an entry follow its action, in explain, the document and the page', () => {
  for (const text of [said('slot_retiring').text, runbookDocument(), runbookPage()])
    expect(text).toMatch(/To keep it, declare it.*Detail.*The deadline survives/s);
});

test('explain accepts the subjects that status shows', () => {
  expect(said('streams').text).toMatch(/^no_stream: /);
  expect(Object.keys(subjectEntries).filter((subject) => said(subject).ended !== 0)).toEqual([]);
});

test('explain names the code that a slip was meant to be', () => {
  expect(said('gate_wait')).toEqual({
    ended: 1,
    text: 'slotkeeper: unknown code "gate_wait"; did you mean gate_waits?',
  });
  expect(said('nonsense').text).toContain('slotkeeper explain all lists the codes');
});

test('a code that only a release documented is explained, but not listed', () => {
  expect(entryOf('no_way_to_restart')?.means).toMatch(/^No agent reports this code/);
  expect(runbookCodes).not.toContain('no_way_to_restart');
});
