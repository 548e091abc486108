import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
import { describe, expect, test } from 'vitest';
import { allStoredFiles } from '../../src/domain/stored-files.ts';
import { suites } from '../suites.ts';
import { runsInCi } from '../support/runs-in-ci.ts';
import { citationsIn, isNamedIn, type NamedTest, rulesIn, titlesIn } from '../support/spec.ts';

/** The rules of `src/README.md` on who may import whom, held against the files themselves. */
const root = path.resolve(import.meta.dirname, '../..');

interface SourceFile {
  /** From the repository's root, with slashes. */
  readonly name: string;
  readonly text: string;
  readonly imports: readonly string[];
}

function filesBelow(folder: string): readonly SourceFile[] {
  return readdirSync(path.join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.d.ts'))
    .map((name) => {
      const from = path.posix.join(folder, name.split(path.sep).join('/'));
      const text = readFileSync(path.join(root, from), 'utf8');
      const imports = ts
        .preProcessFile(text)
        .importedFiles.map(({ fileName }) =>
          fileName.startsWith('.') ? path.posix.join(path.posix.dirname(from), fileName) : fileName,
        );
      return { name: from, text, imports };
    });
}

const source = filesBelow('src');
const byName = new Map(source.map((file) => [file.name, file]));
/** `src/slots/plan/copy.ts` is of `slots`, `src/main.ts` of `main.ts`. */
const folderOf = (name: string): string => name.split('/')[1] ?? name;
const inFolders = (...folders: readonly string[]) => source.filter(({ name }) => folders.includes(folderOf(name)));
const packagesOf = (file: SourceFile): readonly string[] => file.imports.filter((name) => !name.startsWith('src/'));
const withoutComments = (text: string): string => text.replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, '');

const under = (...paths: readonly string[]) =>
  source.filter(({ name }) => paths.some((at) => `${name}/`.startsWith(`src/${at}/`)));
const isPure = (name: string): boolean => /^src\/(base|domain|cluster|turn|\w+\/(view|plan))\//.test(name);
const pure = source.filter(({ name }) => isPure(name));

/** The parts of the product. Each imports only from those after it, and from the toolbox. */
const parts = ['commands', 'daemon', 'report', 'agent', 'manage', 'slots'];

/** What each folder of the toolbox may import from `src`, besides itself. */
const toolbox: Readonly<Record<string, readonly string[]>> = {
  base: [],
  process: ['base'],
  domain: ['base'],
  cluster: ['base', 'domain'],
  turn: ['base', 'domain', 'cluster'],
  credentials: ['base', 'domain'],
  names: ['base', 'domain'],
  consul: ['base', 'credentials', 'names', 'domain'],
  postgres: ['base', 'credentials', 'names', 'process', 'domain'],
  config: ['base', 'domain', 'postgres'],
  peer: ['base', 'credentials', 'names', 'domain', 'consul', 'config'],
};

const mayImport: Readonly<Record<string, readonly string[]>> = {
  ...toolbox,
  ...Object.fromEntries(parts.map((part, at) => [part, [...parts.slice(at + 1), ...Object.keys(toolbox)]])),
  page: [],
  'main.ts': ['commands'],
  'bundle.ts': [],
  'bin.ts': ['bundle.ts'],
};

/** The parts of a large folder, lowest first. Each imports only from those before it. */
const layers: Readonly<Record<string, readonly string[]>> = {
  'slots/postgres': ['sql', 'volumes.ts', 'actions', 'mappings', 'look', 'copy', 'backup', 'local-server.ts'],
  'manage/postgres': [
    ...['sql', 'files', 'conf', 'wal', 'promotion', 'data', 'remote', 'server', 'rebuild', 'managed-server.ts'],
  ],
  postgres: [
    ...['settings.ts', 'managed-settings.ts', 'monitor-port.ts', 'port.ts', 'managed-port.ts'],
    ...['files', 'connection', 'sql', 'control', 'conf', 'wal', 'promotion', 'monitor'],
  ],
  report: [
    ...['event', 'words', 'changes', 'log', 'service', 'summaries', 'manual'],
    ...['http', 'page', 'rest', 'metrics', 'monitoring'],
  ],
};

describe.each(Object.entries(layers))('the layers of %s', (folder, order) => {
  const partOf = (name: string): string => name.slice(`src/${folder}/`.length).split('/')[0] ?? name;

  test('contain every file', () => {
    expect(new Set(under(folder).map(({ name }) => partOf(name)))).toEqual(new Set(order));
  });

  test('import only from lower ones', () => {
    const upward = under(folder).flatMap(({ name, imports }) =>
      imports
        .filter((one) => one.startsWith(`src/${folder}/`) && order.indexOf(partOf(one)) > order.indexOf(partOf(name)))
        .map((one) => `${name} → ${one}`),
    );
    expect(upward).toEqual([]);
  });

  test('are listed in that order in src/README.md', () => {
    const sections = readFileSync(path.join(root, 'src/README.md'), 'utf8').split(/^#+ /m);
    const table = sections.find((section) => section.startsWith(`Inside \`${folder}/\``)) ?? '';
    const firstCells = [...table.matchAll(/^\|([^|]*)/gm)].map(([, cell]) => cell).join('');
    expect([...firstCells.matchAll(/`([\w.-]+)\/?`/g)].map(([, part]) => part)).toEqual(order);
  });
});

describe('who imports whom', () => {
  test.each([...new Set(source.map(({ name }) => folderOf(name)))].sort())('%s', (folder) => {
    const allowed = [folder, ...(mayImport[folder] ?? [])];
    const wrong = inFolders(folder).flatMap(({ name, imports }) =>
      imports
        .filter((one) => one.startsWith('src/') && !allowed.includes(folderOf(one)))
        .map((one) => `${name} → ${one}`),
    );
    expect(mayImport).toHaveProperty([folder]);
    expect(wrong).toEqual([]);
  });

  test('the parts are listed in that order in src/README.md', () => {
    const table = readFileSync(path.join(root, 'src/README.md'), 'utf8').split('## What is where')[1]!.split('###')[0]!;
    expect([...table.matchAll(/^\| `(\w+)\/`/gm)].map(([, part]) => part)).toEqual(parts);
  });

  test('the pure code imports only pure code, and no view a plan', () => {
    const isWrong = (name: string, one: string): boolean =>
      one.startsWith('src/') && (!isPure(one) || (name.includes('/view/') && one.includes('/plan/')));
    const wrong = pure.flatMap(({ name, imports }) =>
      imports.filter((one) => isWrong(name, one)).map((one) => `${name} → ${one}`),
    );
    expect(wrong).toEqual([]);
    expect(pure.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['src/slots/plan/copy.ts', 'src/agent/view/fold.ts']),
    );
  });

  test('what watches, acts or guards imports no plan', () => {
    const edges = source.filter(({ name }) => /^src\/\w+\/(watch|act|postgres|lifeline)\//.test(name));
    expect(
      edges.filter(({ imports }) => imports.some((one) => one.includes('/plan/'))).map(({ name }) => name),
    ).toEqual([]);
  });

  test('slots/ does not ask for the mode', () => {
    const mode = /\bha\b|\bmodeOf\b|'(manage|observe|beside)'/;
    const asking = under('slots').filter(({ text }) => mode.test(withoutComments(text)));
    expect(asking.map(({ name }) => name)).toEqual([]);
  });

  test('slots/ reads the memory of ha: manage only through turn/lead-facts.ts', () => {
    // `config.lead` is part of the cluster configuration, and may be read.
    const direct = /\bmemory[?!]?\.lead\b|\bmemory: \{[^}]*\blead\b|\blead\b[^{}]*\}(: Memory\b| = [\w.]*\bmemory\b)/;
    const reading = under('slots').filter(
      ({ text, imports }) => direct.test(text) || imports.includes('src/turn/lead-state.ts'),
    );
    expect(reading.map(({ name }) => name)).toEqual([]);
  });

  test('no file needs another one that needs it', () => {
    const neededBy = (name: string): ReadonlySet<string> => {
      const found = new Set<string>();
      const ahead = [...(byName.get(name)?.imports ?? [])];
      for (let next = ahead.pop(); next !== undefined; next = ahead.pop()) {
        if (found.has(next)) continue;
        found.add(next);
        ahead.push(...(byName.get(next)?.imports ?? []));
      }
      return found;
    };
    expect([...byName.keys()].filter((name) => neededBy(name).has(name))).toEqual([]);
  });

  test('the pure middle imports no package at all, but for a type of the clock', () => {
    const wrong = pure.flatMap((file) => packagesOf(file).map((one) => `${file.name} → ${one}`));
    expect(wrong).toEqual(['src/base/clock.ts → rxjs']);
    expect(byName.get('src/base/clock.ts')?.text).toContain("import type { SchedulerLike } from 'rxjs'");
  });
});

describe('who uses which package', () => {
  const users = (used: string): readonly string[] =>
    source
      .filter((file) => packagesOf(file).includes(used))
      .map(({ name }) => name)
      .sort();

  test('consul: one file', () => expect(users('consul')).toEqual(['src/consul/client.ts']));
  test('pino: one file', () => expect(users('pino')).toEqual(['src/report/log/log.ts']));
  test('pg: one file', () => expect(users('pg')).toEqual(['src/postgres/connection/client.ts']));
});

describe('time, chance and the end of the process', () => {
  const clocks =
    /\bDate\.now\b|\bnew Date\(\s*\)|\bMath\.random\b|\bperformance\b|\bset(Timeout|Interval|Immediate)\b|\bprocess\b/;

  test('nothing in the pure middle reads a clock, rolls dice or knows the process', () => {
    const wrong = pure.filter(({ text }) => clocks.test(withoutComments(text)));
    expect(wrong.map(({ name }) => name)).toEqual([]);
  });

  test('the agent has its time and chance from ports.ts', () => {
    const wrong = under(
      'agent/agent.ts',
      'agent/observe.ts',
      'agent/act',
      'agent/rx',
      'agent/watch',
      'manage/act',
      'manage/watch',
      'consul',
    ).filter(({ text }) =>
      /\bDate\.now\b|\bnew Date\(\s*\)|\bMath\.random\b|\bperformance\.now\b/.test(withoutComments(text)),
    );
    expect(wrong.map(({ name }) => name)).toEqual([]);
  });

  test('a timeout is combined with other signals in one place, where garbage collection does not end it', () => {
    const combined = source.filter(
      ({ text }) => text.includes('AbortSignal.any(') && text.includes('AbortSignal.timeout('),
    );
    expect(combined.map(({ name }) => name)).toEqual(['src/base/with-timeout.ts']);
  });

  test('what needs one part of the View takes that part, unless others are put in its place', () => {
    const everywhere = [...source, ...filesBelow('test/sim')];
    const isValue = (name: string): boolean =>
      everywhere.some(({ text }) =>
        new RegExp(`\\b${name}\\b(?!\\()`).test(text.replaceAll(/^(import|export) [^;(]*;/gm, '')),
      );
    const wrong = pure.flatMap(({ name: file, text }) =>
      [...text.matchAll(/^(?:export )?function (\w+)\((?:[^)]*, )?view: View\b[^]*?^\}/gm)]
        .filter(([body]) => {
          const parts = new Set(
            [...body.matchAll(/\bview\b(?!: View)(\.\w+)?/g)].map(([, part]) => part ?? 'all of it'),
          );
          return parts.size === 1 && !parts.has('all of it');
        })
        .map(([, name = '']) => name)
        .filter((name) => !isValue(name))
        .map((name) => `${file}: ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  test('only main.ts ends the process', () => {
    const wrong = source.filter(({ text }) => /\bprocess\.exit\b(?!Code)/.test(withoutComments(text)));
    expect(wrong.map(({ name }) => name)).toEqual(['src/main.ts']);
  });
});

describe('files', () => {
  test('none is dead: each is reached from the program, the scripts or the bench', () => {
    const entries = [
      'src/bin.ts',
      'src/main.ts',
      'src/manage/lifeline/main.ts',
      'src/report/rest/front-thread.ts',
      'src/page/main.ts',
      ...['scripts', 'test/bench'].flatMap(filesBelow).flatMap(({ imports }) => imports),
    ];
    const reached = new Set<string>();
    const visit = (name: string): void => {
      if (reached.has(name)) return;
      reached.add(name);
      for (const one of byName.get(name)?.imports ?? []) visit(one);
    };
    entries.forEach(visit);
    expect(source.map(({ name }) => name).filter((name) => !reached.has(name))).toEqual([]);
  });

  test('only the readers and cluster/ know the default configuration', () => {
    const users = source.filter(({ imports }) => imports.includes('src/domain/default-config.ts'));
    expect([...new Set(users.map(({ name }) => folderOf(name)))].sort()).toEqual(['cluster', 'config']);
  });

  test('only cluster/config.ts and the readers use the value of the key config', () => {
    // That value lacks the defaults and the slot keys. Others call configIn(keys), or take the View's configuration.
    const raw = /\b[kK]eys[?!]?\.config[?!]?\.value\b|(?<!\.)\bconfig[?!]?\.value[?!]?\./;
    const users = source.filter(({ text }) => raw.test(withoutComments(text))).map(({ name }) => name);
    // cluster/sync.ts only asks whether the key is readable.
    expect(users.filter((name) => !['config', 'consul'].includes(folderOf(name)))).toEqual([
      'src/cluster/config.ts',
      'src/cluster/sync.ts',
    ]);
  });

  test('only cluster/ and the readers use the value of the key sync', () => {
    // The key's index may be used anywhere, and `file.sync()` is something else.
    const raw = /\bsync[?!]?\.(?:value|problem)\b|\bkeys[?!]?\.sync\b(?![?!]?\.modifyIndex|, (?:value: )?encodeSync)/;
    const users = source.filter(({ text }) => raw.test(withoutComments(text))).map(({ name }) => name);
    expect(users.filter((name) => !['config', 'consul'].includes(folderOf(name)))).toEqual(['src/cluster/sync.ts']);
  });

  test('no test replaces a module in a suite whose files share processes', () => {
    const shared = Object.values(suites).flatMap(({ serverless, folder }) => (serverless ? [`test/${folder}`] : []));
    const wrong = shared.flatMap(filesBelow).filter(({ text }) => /\bvi\.(mock|doMock|resetModules)\(/.test(text));
    expect(wrong.map(({ name }) => name)).toEqual([]);
  });

  test('every source file that the guides name exists', () => {
    const named = ['src/README.md', 'CONTRIBUTING.md', 'DECISIONS.md'].flatMap((guide) =>
      [...readFileSync(path.join(root, guide), 'utf8').matchAll(/`(?:src\/)?((?!test\/)[\w-]+\/[\w/-]+\.ts)`/g)].map(
        ([, name]) => `src/${name}`,
      ),
    );
    expect(named.length).toBeGreaterThan(40);
    expect(named.filter((name) => !byName.has(name))).toEqual([]);
  });

  test('every folder, and every file beside them, is named in src/README.md', () => {
    const readme = readFileSync(path.join(root, 'src/README.md'), 'utf8');
    const names = new Set(source.map(({ name }) => folderOf(name)));
    const missing = [...names].filter(
      (name) => !readme.includes(name.endsWith('.ts') ? `\`${name}\`` : `\`${name}/\``),
    );
    expect(missing).toEqual([]);
  });
});

describe('the names of stored files', () => {
  /** The strings, the parts of templates and the regular expressions of a file, without backslashes. */
  function literalsOf({ name, text }: SourceFile): readonly string[] {
    const found: string[] = [];
    const visit = (node: ts.Node): void => {
      if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node) || ts.isRegularExpressionLiteral(node))
        found.push(node.text.replaceAll('\\', ''));
      ts.forEachChild(node, visit);
    };
    visit(ts.createSourceFile(name, text, ts.ScriptTarget.Latest));
    return found;
  }

  const spelled = (files: readonly SourceFile[], pattern: RegExp): readonly string[] =>
    files
      .filter(({ name, text }) => name !== 'src/domain/stored-files.ts' && text.replaceAll('\\', '').match(pattern))
      .flatMap((file) =>
        literalsOf(file).flatMap((text) => text.match(pattern)?.map((one) => `${file.name}: ${one}`) ?? []),
      );

  test('are spelled only in their table', () => {
    const names = allStoredFiles.map(({ name }) => name.replaceAll('.', '\\.'));
    expect(spelled(source, new RegExp(names.join('|'), 'g'))).toEqual([]);
  });

  test('include every name of that form in the code that writes to the data directory', () => {
    // Two server settings, the agent's own file, its unit and its polkit rule.
    const others = /: slotkeeper\.(closed|wal_reserve|yml|service|rules)$/;
    const found = spelled(
      under('postgres', 'slots/postgres', 'manage/postgres', 'manage/lifeline', 'commands'),
      /[\w.]*(\.slotkeeper|slotkeeper\.(?!\s))[\w.-]*/g,
    );
    expect(found.filter((one) => !others.test(one))).toEqual([]);
    expect(found).not.toEqual([]);
  });
});

describe('the rules in the SPEC files', () => {
  const specs = ['src/slots/SPEC.md', 'src/manage/SPEC.md'].map((name) => {
    const markdown = readFileSync(path.join(root, name), 'utf8');
    return { name, markdown, rules: rulesIn(name, markdown) };
  });
  const rules = specs.flatMap((spec) => spec.rules);
  const tests = filesBelow('test');

  test('have numbers in order, each once', () => {
    const wrong = rules.filter(({ number }, index) => {
      const letter = number.slice(0, 1);
      const before = rules.slice(0, index).findLast((rule) => rule.number.startsWith(letter));
      return before !== undefined && !isAfter(number, before.number);
    });
    expect(wrong.map(({ number }) => number)).toEqual([]);
  });

  test('have at most 25 words', () => {
    const long = rules.filter(({ text }) => text.split(/\s+/).length > 25);
    expect(long.map(({ number, text }) => `${number}: ${text}`)).toEqual([]);
  });

  test('name tests that are there, but for what nobody can know (N)', () => {
    const titles = new Map(tests.map(({ name, text }) => [name, () => titlesIn(name, text)]));
    const known = new Map<string, ReadonlySet<string>>();
    const isThere = ({ title, file }: NamedTest): boolean => {
      const found = known.get(file) ?? titles.get(file)?.() ?? new Set();
      known.set(file, found);
      return isNamedIn(found, title);
    };
    const missing = rules.flatMap((rule) =>
      rule.tests.filter((one) => !isThere(one)).map(({ title, file }) => `${rule.number}: ${title} (${file})`),
    );
    expect(missing).toEqual([]);
    const untested = rules.filter((rule) => rule.tests.length === 0 && !rule.number.startsWith('N'));
    expect(untested.map(({ number }) => number)).toEqual([]);
  });

  test('have a test that CI runs, except a few whose tests take minutes', () => {
    // A file without tests has scenes of the simulator.
    const isInCi = ({ file }: NamedTest): boolean => !file.endsWith('.test.ts') || runsInCi(file);
    const leftOut = rules.filter(({ tests: named }) => named.length > 0 && !named.some(isInCi));
    expect(leftOut.map(({ number }) => number).join(' ')).toBe('S3.20 S3.23 S3.24 S3.25 S3.27 L13 L14.1 L14.2');
  });

  test('are there where comments, tests and the simulator cite their numbers', () => {
    const numbers = new Set(rules.map(({ number }) => number));
    const citing = [...source, ...tests, ...specs.map(({ name, markdown }) => ({ name, text: markdown }))];
    const cited = citing.flatMap(({ name, text }) => citationsIn(text).map((number) => ({ name, number })));
    expect(cited.length).toBeGreaterThan(200);
    const unknown = cited.filter(({ number }) => !numbers.has(number));
    expect(unknown.map(({ name, number }) => `${name} cites ${number}`)).toEqual([]);
  });
});

/** Whether `S3.10` comes after `S3.9`. */
function isAfter(number: string, before: string): boolean {
  return number.localeCompare(before, 'en', { numeric: true }) > 0;
}
