import { printable } from '../../base/printable.ts';
import { nearest } from '../../base/nearest.ts';
import { subjectEntries } from '../../cluster/concern.ts';
import { wordsOf } from '../../domain/hints/hint.ts';
import { actionOf, actionsOf, riskSentenceOf } from '../../domain/runbook/entry.ts';
import { leadingDocument, leadingTables } from '../../report/manual/leading-tables.ts';
import { entryOf, type RunbookCode, runbookCodes, runbookDocument } from '../../report/manual/runbook.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { adviceLines } from '../terminal/advice-lines.ts';
import { left, tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';

const codeOfSubject: ReadonlyMap<string, RunbookCode> = new Map(Object.entries(subjectEntries));

export interface ExplainOptions {
  /** What `status`, `doctor`, a log line or an alert names; `all` = every code; null = the states of an agent that leads. */
  readonly code: string | null;
  readonly json: boolean;
  readonly markdown: boolean;
}

/**
 * `slotkeeper explain`: the states that agents with `ha: manage` go through, and what they do in each. With a code: what it
 * means, and what to do.
 */
export function explain({ code, json, markdown }: ExplainOptions, terminal: Terminal): ExitCode {
  if (code === null) return explainLeading({ json, markdown }, terminal);
  if (code === 'all' && markdown) {
    terminal.out(runbookDocument().trimEnd());
    return exitCodes.ok;
  }
  const named = entryOf(code) === null ? (codeOfSubject.get(code) ?? code) : code;
  const found = (code === 'all' ? runbookCodes : [named]).flatMap((one) => {
    const entry = entryOf(one);
    return entry === null ? [] : [{ code: one, ...entry }];
  });
  if (found.length === 0) {
    const meant = nearest(code, runbookCodes);
    const hint = meant === null ? 'slotkeeper explain all lists the codes' : `did you mean ${meant}?`;
    terminal.err(`slotkeeper: unknown code "${printable(code)}"; ${hint}`);
    return exitCodes.failure;
  }
  if (json) {
    const rows = found.map((entry) => {
      const action = actionOf(entry);
      return {
        code: entry.code,
        means: entry.means,
        by_itself: entry.byItself ?? null,
        to_do: action === null ? null : wordsOf(action),
        risk: riskSentenceOf(entry),
        over: entry.over ?? null,
      };
    });
    terminal.out(JSON.stringify(code === 'all' ? rows : rows[0], null, 2));
    return exitCodes.ok;
  }
  for (const entry of found) {
    const { code: one, means, byItself, over, details = [] } = entry;
    const actions = actionsOf(entry).map(wordsOf);
    const parts: readonly (readonly [mark: string, text: string | undefined])[] = [
      [`${one}: `, means],
      ['  Automatic:     ', byItself],
      ...(actions.length === 0 ? ['Nothing.'] : actions).map((action) => ['  Action:        ', action] as const),
      ['  Risk:          ', riskSentenceOf(entry) ?? undefined],
      ['  Resolved when: ', over],
      ...details.map((detail) => ['  Detail:        ', detail] as const),
    ];
    for (const [mark, text] of parts)
      if (text !== undefined) for (const line of adviceLines(mark, text, terminal)) terminal.out(line);
  }
  return exitCodes.ok;
}

function explainLeading({ json, markdown }: Omit<ExplainOptions, 'code'>, terminal: Terminal): ExitCode {
  const tables = leadingTables();
  if (json || markdown) {
    terminal.out(json ? JSON.stringify(tables, null, 2) : leadingDocument(tables).trimEnd());
    return exitCodes.ok;
  }
  const show = (title: string, columns: readonly string[], rows: readonly (readonly string[])[]): void => {
    for (const line of tableLines({ title, columns: columns.map(left), rows }, terminal)) terminal.out(line);
    terminal.out('');
  };
  show(
    'Leadership',
    ['State', 'Meaning', 'Action on the leader key'],
    tables.leadership.map(({ state, means, does }) => [state, means, does]),
  );
  show(
    'Transitions',
    ['From', 'To', 'Log message'],
    tables.transitions.map(({ from, to, says }) => [from, to, says]),
  );
  show(
    'Actions on the server',
    ['Server', 'Leadership', 'Action'],
    tables.server.flatMap(({ state, does }) => {
      const steps = Object.entries(does).filter(([, step]) => step !== '–');
      return steps.map(([leadership, step]) => [state, leadership, step]);
    }),
  );
  return exitCodes.ok;
}
