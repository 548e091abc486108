import path from 'node:path';
import ts from 'typescript';

/** One row of a specification. */
export interface Rule {
  /** Such as `S3.1`. */
  readonly number: string;
  readonly text: string;
  readonly tests: readonly NamedTest[];
}

/** A test as a rule names it: a link whose text is the title, or a part of it. */
export interface NamedTest {
  readonly title: string;
  /** From the repository's root; empty where the link leads nowhere. */
  readonly file: string;
}

const number = String.raw`[ACLNS]\d+(?:\.\d+)*`;
const numbers = `${number}(?:(?:, | and | to )${number})*`;

/** The rules of a specification, which is at `name`, in their order. */
export function rulesIn(name: string, markdown: string): readonly Rule[] {
  const targets = new Map(
    [...markdown.matchAll(/^\[(.+)\]: (\S+)$/gm)].map(([, label = '', target = '']) => [
      label,
      path.posix.join(path.posix.dirname(name), target),
    ]),
  );
  const rows = markdown.matchAll(new RegExp(String.raw`^\| (${number}) +\| (.+?) +\|(.*)$`, 'gm'));
  return [...rows].map(([, found = '', text = '', links = '']) => ({
    number: found,
    text,
    tests: [...links.matchAll(/\[([^\]]+)\]\[([^\]]+)\]/g)].map(([, title = '', label = '']) => ({
      title,
      file: targets.get(label) ?? '',
    })),
  }));
}

/**
 * The numbers of rules that a comment, a title or the simulator cites: `(S3, S4)`, `(S4: because …)`, `(rule S2)`,
 * `(slots/SPEC.md, C8)`, `L7: …` at the start of a comment or a text, and `| 'S1'` in a type. Other numbers pass for none.
 */
export function citationsIn(text: string): readonly string[] {
  const inParentheses = String.raw`\((?:rules? |(?:slots/|manage/)?SPEC(?:\.md)?,? )?(${numbers})[):]`;
  const atStart = String.raw`(?:^(?:- )?|['"\x60]|/\*\*? |\* |// )(${numbers}): `;
  const inType = String.raw`\| '(${number})'`;
  const found = text.matchAll(new RegExp(`${inParentheses}|${atStart}|${inType}`, 'gm'));
  return [...found].flatMap(([cited]) => cited.match(new RegExp(number, 'g')) ?? []);
}

/** Whether the title, or the part of one, names a single test of the file. */
export function isNamedIn(titles: ReadonlySet<string>, title: string): boolean {
  return titles.has(title) || [...titles].filter((one) => one.includes(title)).length === 1;
}

/**
 * The titles by which a file's tests can be named: those of `describe` and `test`, as they are written (`%s`, `$what`), and the
 * names in the tables of `each`. A file without tests has the simulator's scenes, which are named by their properties.
 */
export function titlesIn(name: string, text: string): ReadonlySet<string> {
  const source = ts.createSourceFile(name, text, ts.ScriptTarget.Latest, true);
  const titles = new Set<string>();
  const visit = (node: ts.Node): void => {
    const [title] = ts.isCallExpression(node) ? node.arguments : [];
    if (ts.isCallExpression(node) && title !== undefined && isText(title) && isOfTests(node.expression)) {
      titles.add(textOf(title));
      if (ts.isCallExpression(node.expression)) for (const row of rowsOf(node.expression)) titles.add(row);
    }
    const isScene = ts.isPropertyAssignment(node) && ts.isObjectLiteralExpression(node.initializer);
    if (isScene && !name.endsWith('.test.ts')) titles.add(node.name.getText());
    ts.forEachChild(node, visit);
  };
  visit(source);
  return titles;
}

function isText(node: ts.Node): node is ts.StringLiteralLike | ts.TemplateExpression {
  return ts.isStringLiteralLike(node) || ts.isTemplateExpression(node);
}

function textOf(node: ts.StringLiteralLike | ts.TemplateExpression): string {
  return ts.isStringLiteralLike(node) ? node.text : node.getText().slice(1, -1);
}

/** `test`, `describe.each(…)`, `testWhere(…)` and whatever else begins like them. */
function isOfTests(callee: ts.Expression): boolean {
  return /^(?:test|it|describe)(?![a-z])/.test(callee.getText());
}

/** The first text of each row that `each` is given, also as a variable. */
function rowsOf({ arguments: [table] }: ts.CallExpression): readonly string[] {
  const rows = table !== undefined && ts.isIdentifier(table) ? valueOf(table) : table;
  if (rows === undefined || !ts.isArrayLiteralExpression(rows)) return [];
  return rows.elements.flatMap((row) => {
    const first = ts.isArrayLiteralExpression(row) ? row.elements[0] : row;
    return first !== undefined && isText(first) ? [textOf(first)] : [];
  });
}

/** What the nearest variable of that name is set to. */
function valueOf(variable: ts.Identifier): ts.Expression | undefined {
  for (let node: ts.Node = variable; !ts.isSourceFile(node); node = node.parent) {
    const { parent } = node;
    if (!ts.isBlock(parent) && !ts.isSourceFile(parent)) continue;
    for (const statement of parent.statements) {
      if (!ts.isVariableStatement(statement)) continue;
      const found = statement.declarationList.declarations.find(({ name }) => name.getText() === variable.text);
      if (found !== undefined) return found.initializer;
    }
  }
  return undefined;
}
