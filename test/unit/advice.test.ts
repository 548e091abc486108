import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { identifiers, serverIdentifier, shell, sql, typed } from '../../src/base/command.ts';
import { redact } from '../../src/base/redact.ts';
import { commitFindings } from '../../src/commands/doctor/subscription-checkup.ts';
import { adviceLines } from '../../src/commands/terminal/advice-lines.ts';
import { awkwardNames } from '../support/awkward-names.ts';
import { commandsIn } from '../support/typed-fix.ts';

test.each(['bash', 'sh'])('%s reads every name back from displayed advice', (program) => {
  const names = awkwardNames.filter((name) => program === 'bash' || !name.includes('\n'));
  const commands = names.flatMap((name) => {
    const advice = `run ${typed(shell`printf '%s\\0' ${name}`)} now`;
    return commandsIn(redact(adviceLines('', advice, { columns: 20 }).join('\n')));
  });
  expect(execFileSync(program, ['-c', commands.join('\n')], { encoding: 'utf8' }).split('\0')).toEqual([...names, '']);
});

test.each([
  [shell`slotkeeper reinit ${'15/main'} ${'db:1'}`, 'slotkeeper reinit 15/main db:1'],
  [shell`slotkeeper reinit ${'a'} ${'--force'}`, 'slotkeeper reinit a -- --force'],
  [shell`slotkeeper failover --candidate ${'-b'}`, 'slotkeeper failover --candidate=-b'],
  [sql`SET x = ${identifiers(['a', 'default', 'B"'])}`, 'SET x = a, "default", "B"""'],
  [sql`ALTER ROLE ${serverIdentifier('"a""b"')}`, 'ALTER ROLE "a""b"'],
])('%j', ({ text }, expected) => {
  expect(text).toBe(expected);
});

test('a backtick in a name neither starts nor ends a command', () => {
  const subscriptions = [{ name: '"a`b"', database: '`echo x`', synchronousCommit: 'off' }];
  const [finding] = commitFindings({ waitsForStandbys: true, subscriptions }, { isSynchronous: true });
  expect(commandsIn(finding?.fix ?? '')).toEqual([
    String.raw`ALTER SUBSCRIPTION U&"a\+000060b" SET (synchronous_commit = on);`,
  ]);
});

test('values get into suggested commands only through shell and sql of base/command.ts', () => {
  const source = new URL('../../src/', import.meta.url);
  const unquoted = /`(?:slotkeeper|patronictl|consul|systemctl|psql|echo|[A-Z]{4,}) [^`]*\0/;
  const found: string[] = [];
  for (const name of readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((it) => it.endsWith('.ts'))) {
    const visit = (node: ts.Node): void => {
      if (ts.isTemplateExpression(node)) {
        const text = [node.head.text, ...node.templateSpans.map(({ literal }) => literal.text)].join('\0');
        if (unquoted.test(text)) found.push(`${name}: ${text}`);
      }
      ts.forEachChild(node, visit);
    };
    const text = readFileSync(new URL(name, source), 'utf8');
    if (text.includes('\\`')) visit(ts.createSourceFile(name, text, ts.ScriptTarget.Latest));
  }
  expect(found).toEqual([]);
});
