import { readdirSync, readFileSync } from 'node:fs';
import ts from 'typescript';
import { expect, test } from 'vitest';
import { hint, joined, onlyCommandOf, stepsOf, textOf, withFixAsText } from '../../src/domain/hints/hint.ts';
import { example, step } from '../../src/domain/hints/steps.ts';
import { actionOf, type Entry } from '../../src/domain/runbook/entry.ts';
import { problemEntries } from '../../src/domain/runbook/problems.ts';
import { runsInCi } from '../support/runs-in-ci.ts';

const root = new URL('../../', import.meta.url);

/** What `found` says of each node in the files below a folder that contain `word`. */
function scan(folder: string, word: string, found: (node: ts.Node) => readonly string[]): [string, string][] {
  const names = readdirSync(new URL(folder, root), { recursive: true, encoding: 'utf8' });
  return names.flatMap((name) => {
    const text = name.endsWith('.ts') ? readFileSync(new URL(folder + name, root), 'utf8') : '';
    const all: [string, string][] = [];
    const visit = (node: ts.Node): void => {
      all.push(...found(node).map((one): [string, string] => [folder + name, one]));
      ts.forEachChild(node, visit);
    };
    if (text.includes(word)) visit(ts.createSourceFile(name, text, ts.ScriptTarget.Latest, true));
    return all;
  });
}

/** The literals at a path, such as `runbook.code`, in the arguments of the calls that follow a hint. */
function literalsAt(path: string): [file: string, text: string][] {
  const below = (node: ts.Node, [name, ...rest]: readonly string[]): readonly string[] => {
    if (name === undefined)
      return (ts.isArrayLiteralExpression(node) ? [...node.elements] : [node])
        .filter(ts.isStringLiteral)
        .map(({ text }) => text);
    const properties = ts.isObjectLiteralExpression(node) ? node.properties.filter(ts.isPropertyAssignment) : [];
    return properties.filter((one) => one.name.getText() === name).flatMap((one) => below(one.initializer, rest));
  };
  return scan('test/', 'steps:', (node) =>
    ts.isCallExpression(node) && node.expression.getText().startsWith('followHint')
      ? node.arguments.flatMap((argument) => below(argument, path.split('.')))
      : [],
  );
}

const followed = literalsAt('steps');

test('a test follows every step', () => {
  expect(Object.keys(example).filter((name) => !followed.some(([, one]) => one === name))).toEqual([]);
});

test('CI follows every step that has a risk', () => {
  const risky = Object.values(example).flatMap((define) => define().steps.filter(({ risk }) => risk !== null));
  const inCi = followed.filter(([file]) => runsInCi(file)).map(([, name]) => name);
  expect(risky.map(({ name }) => name).filter((name) => !inCi.includes(name))).toEqual([]);
});

test('a test follows the hint of every problem that has a step without ha: manage, or a step with a risk', () => {
  const needsTest = (entry: Entry): boolean =>
    (entry.modes ?? (['observe', 'beside', 'manage'] as const)).some((mode) =>
      stepsOf(actionOf(entry, mode)).some(({ risk }) => mode !== 'manage' || risk !== null),
    );
  const due = Object.entries<Entry>(problemEntries).flatMap(([code, entry]) => (needsTest(entry) ? [code] : []));
  const named = [...literalsAt('subject'), ...literalsAt('runbook.code')].map(([, code]) => code);
  expect(due).toEqual(expect.arrayContaining(['privilege_monitor', 'not_rewindable']));
  expect(due.filter((code) => !named.includes(code))).toEqual([]);
});

/** These show something, open an editor or reread a file. The rest are names of programs, which do nothing as they stand. */
const harmless = [
  /^slotkeeper (doctor|drill|explain|history|list|metrics|plan|policy|settings|show-config|slots|status)\b/,
  /^(slotkeeper (connect|edit-config|init|reload)|patronictl edit-config|consul kv (delete|get|put))$/,
  /^(consul operator raft list-peers|systemctl status slotkeeper)$/,
  /^SELECT (pg_reload_conf\(\)|[\w*, ]+ FROM \w+( WHERE error IS NOT NULL)?);$/,
  /^(ALTER SYSTEM|COMMIT PREPARED)$/,
];

test('advice has a command that changes something only as a step', () => {
  const texts = scan('src/', '`', (node) => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) return [node.text];
    const isTyped = ts.isCallExpression(node) && node.expression.getText() === 'typed';
    return isTyped ? [node.arguments[0]!.getText().replaceAll('${', '')] : [];
  });
  const command = /`((?:slotkeeper|patronictl|consul|systemctl|ALTER|COMMIT|CREATE|DROP|GRANT|SELECT) [^`]*)`/g;
  const changing = texts
    .filter(([file]) =>
      /^src\/(commands\/doctor|cluster|config\/dynamic|credentials|domain\/runbook|report\/page|turn|\w+\/(plan|watch))/.test(
        file,
      ),
    )
    .filter(([file]) => !file.includes('/downgrade/'))
    .flatMap(([file, text]) => [...text.matchAll(command)].map(([, found = '']) => [file, found] as const))
    .filter(([, found]) => !harmless.some((pattern) => pattern.test(found)));
  expect(changing).toEqual([]);
});

// The tests that follow a step run it with `psql -c`.
test('every step in SQL works after psql -c and at its prompt', () => {
  const steps = Object.values(example).flatMap((define) => define().steps);
  const commands = steps.flatMap(({ user, command }) => (user === 'superuser' ? (command ?? []) : []));
  const fails = (command: string): boolean => {
    const bare = command.replaceAll(/\$\$.*\$\$|'[^']*'|"[^"]*"/g, 'x');
    const statements = bare.split(/(?<=;) /);
    const refusesTransaction = /^(ALTER SYSTEM|(COMMIT|ROLLBACK) PREPARED|VACUUM|\w+ (DATABASE|SUBSCRIPTION))/;
    if (bare.includes('\\') || !bare.endsWith(';')) return true;
    return statements.length > 1 && statements.some((one) => refusesTransaction.test(one));
  };
  expect(commands.length).toBeGreaterThan(20);
  expect(commands.filter(fails)).toEqual([]);
});

test('a script gets the reload with the change of a setting', () => {
  expect(onlyCommandOf(step.alterSystem('beta', 'fsync', 'on', true))).toBe(
    "ALTER SYSTEM SET fsync = 'on'; SELECT pg_reload_conf();",
  );
  expect(onlyCommandOf(step.resetSystem('beta', 'fsync'))).toBe('ALTER SYSTEM RESET fsync; SELECT pg_reload_conf();');
  expect(onlyCommandOf(hint`${step.reloadServer('beta')}, then ${step.reloadServer('gamma')}`)).toBeNull();
});

test('a hint names the host, the database, the user and each risk once', () => {
  const drops = joined([step.dropOnStandby('beta', 'a'), step.dropOnPrimary('a')], ' and ');
  expect(textOf(hint`Wait. ${step.writeHeartbeat('shop')}, or ${drops}.`)).toBe(
    "Wait. Run `SELECT pg_logical_emit_message(true, 'heartbeat', '');` on the primary in database shop as a superuser, or " +
      "run `SELECT pg_drop_replication_slot('a') WHERE pg_is_in_recovery();` on beta as a superuser and " +
      "run `SELECT pg_drop_replication_slot('a');` on the primary as a superuser. Risk: whatever still needs a dropped slot cannot continue",
  );
});

test('a script gets the bare command only if it has no condition, and needs no other host', () => {
  expect(onlyCommandOf(step.reinit('shop', 'beta'))).toBe('slotkeeper reinit shop beta');
  expect(onlyCommandOf('`slotkeeper resume`')).toBe('slotkeeper resume');
  expect(onlyCommandOf(hint`if it is lost, ${step.reinit('shop', 'beta')}`)).toBeNull();
  expect(onlyCommandOf(step.grantMonitor('agent'))).toBeNull();
});

test('in JSON, fix stays text', () => {
  expect(withFixAsText({ fix: 'wait' })).toEqual({ fix: 'wait' });
  expect(withFixAsText({ fix: step.resume(null) })).toMatchObject({
    fix: '`slotkeeper resume`',
    hint: { steps: [{ name: 'resume', command: 'slotkeeper resume', on: 'any', risk: null }] },
  });
});
