import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { isInstalledElsewhere, undoGlobalLink } from './git-install.js';
import { versionTable } from './version-report.js';

const root = fileURLToPath(new URL('..', import.meta.url));

// in the names of the folders of our sandboxes
process.env.SLOTKEEPER_RUN ??= String(process.pid);

const tasks = {
  /** Fetches the servers that are not on this machine. Arguments: majors of PostgreSQL. */
  async setup(args) {
    await installDependencies();
    await runTypeScript('scripts/setup.ts', args);
  },

  async demo(args) {
    await installDependencies();
    await build();
    await runTypeScript('test/demo/main.ts', args);
  },

  async bench(args) {
    await installDependencies();
    await runTypeScript('test/bench/main.ts', args, await builtForShippedNode());
  },

  async compare(args) {
    await installDependencies();
    await runTypeScript('test/bench/compare/main.ts', args, await builtForShippedNode());
  },

  async build() {
    await installDependencies();
    await build();
  },

  /** The only script that npm runs before it installs from a git URL or a directory. */
  async prepare() {
    if (!isInstalledElsewhere(root, process.env)) return;
    undoGlobalLink(root, process.env);
    await installDependencies();
    await build();
  },

  /** What people install. Arguments: see scripts/package.ts. */
  async package(args) {
    await installDependencies();
    // Without its types, the compiler does not even notice a name that is declared twice.
    if ((await check(['types', 'page'])).failed > 0) throw new ChildFailed('the type check', 1, false);
    await build();
    await runTypeScript('scripts/package.ts', args);
  },

  /** Arguments: the names of checks; by default all. */
  async check(names) {
    const unknown = names.find((name) => !Object.hasOwn(checks, name));
    if (unknown !== undefined) {
      console.error(`slotkeeper: there is no check "${unknown}"; the checks are ${Object.keys(checks).join(', ')}`);
      process.exitCode = 64;
      return;
    }
    await installDependencies();
    const { failed } = await check(names.length > 0 ? names : undefined);
    if (failed > 0) process.exitCode = 1;
  },

  /** Builds and checks types after every change, until it is interrupted. */
  async watch() {
    await installDependencies();
    const { afterEachChange } = await import('./watch.js');
    await afterEachChange(['src', 'test', 'scripts'], async () => {
      await build().catch((error) => {
        // A file that has disappeared during the build is a change, which starts the next one.
        if (!(error instanceof ChildFailed) && error.code !== 'ENOENT') throw error;
      });
      if (interruptedBy === undefined) await check(['types', 'page']);
      if (interruptedBy !== undefined) throw new ChildFailed('watch', 128 + constants.signals[interruptedBy], false);
      say('waiting for changes');
    });
  },

  /** Without arguments the tour, or where CI is set, CI's selection and all checks. Arguments: see test-selection.ts. */
  async test(args) {
    await installDependencies();
    const { selectionOf, usage } = await importTypeScript('./test-selection.ts');
    if (args.includes('--help')) return console.log(usage());
    const { releaseParts } = await importTypeScript('./release/items.ts');
    const parts = args.filter((arg) => arg !== '--release');
    // With further arguments these are vitest's, and the run is an ordinary one.
    if (parts.length < args.length && parts.every((part) => releaseParts.includes(part)))
      return runTypeScript('scripts/release/main.ts', parts);
    const selection = selectionOf(args, Boolean(process.env.CI));
    const { extent } = selection;
    if (extent !== 'suite') process.env.SLOTKEEPER_TEST_EXTENT = extent;
    const isWholeRun = args.every((arg) => ['--ci', '--long'].includes(arg));
    const runs = isWholeRun && extent === 'ci' ? await runCi(selection) : await runSelection(selection, isWholeRun);
    const sum = (field) => runs.reduce((total, each) => total + (each[field] ?? 0), 0);
    const passed = sum('passed');
    // A test that skips itself lacks a prerequisite.
    const isStrict = extent === 'ci' || extent === 'release';
    const failed = sum('failed') + (isStrict ? sum('skipped') : 0);
    if (extent === 'tour') say('this was the tour; `npm test -- --help` lists all suites');
    if (sum('skipped') > 0) say(`${sum('skipped')} skipped${isStrict ? ', which fails this run' : ''}`);
    console.log(`\n${passed} passed, ${failed} failed`);
    const exitCode = runs.find((each) => each.exitCode > 0)?.exitCode;
    if (failed > 0 || exitCode !== undefined) process.exitCode = exitCode ?? 1;
  },

  /** The newest minor release of every major, whatever releases.ts names. What is on this machine already counts, too. */
  async 'test-newest'(args) {
    process.env.SLOTKEEPER_NEWEST = '1';
    await tasks['test-versions'](args);
  },

  /** What touches servers, on every major of PostgreSQL, and what takes minutes; one report over all of it. */
  async 'test-versions'(args) {
    process.env.SLOTKEEPER_TEST_PG_MAJORS ??= '13,14,15,16,17,18,19';
    const report = join(root, 'versions-report.json');
    process.env.SLOTKEEPER_VERSION_REPORT = report;
    rmSync(report, { force: true });
    const suites = args.includes('--project') ? [] : ['integration', 'cluster'];
    await tasks.test([...suites, '--long', '--reporter=./scripts/version-report.js', ...args]);
    if (!existsSync(report)) return;
    const rows = JSON.parse(readFileSync(report, 'utf8'));
    for (const line of ['', ...versionTable(rows), '', `Also in ${relative(root, report)}.`]) console.log(line);
  },

  /** A rolling upgrade and back. Arguments: the older version, a commit (by default the last release); the rest goes to vitest. */
  async 'test-upgrade'([from, ...args]) {
    if (from !== undefined) process.env.SLOTKEEPER_UPGRADE_FROM = from;
    await tasks.test(['upgrade', ...args]);
  },

  /** Mutates the deciding code. Arguments: see scripts/mutation/main.ts. */
  async 'test-mutants'(args) {
    await installDependencies();
    await run(process.execPath, [join('scripts', 'mutation', 'main.ts'), ...args]);
  },

  /** What each event costs a consumer, by version and method, as a table. Arguments go to vitest. */
  async 'test-events'(args) {
    process.env.SLOTKEEPER_TEST_PG_MAJORS ??= '13,14,15,16,17,18';
    const suites = ['events', 'majors', 'integration', 'cluster'];
    const files = ['events/', 'majors/upgrade', 'integration/long/restore-slots', 'lost-site'];
    await tasks.test([
      ...suites,
      '--long',
      '--reporter=./scripts/events-report.js',
      ...(args.length > 0 ? args : files),
    ]);
  },
};

export async function main([name, ...args]) {
  const task = Object.hasOwn(tasks, name ?? '') ? tasks[name] : undefined;
  if (task === undefined) {
    console.error(`usage: node scripts/bootstrap.js ${Object.keys(tasks).join('|')} [...]`);
    process.exitCode = 64;
    return;
  }
  process.chdir(root);
  try {
    await task(args);
  } catch (error) {
    if (!(error instanceof ChildFailed)) throw error;
    if (error.explain) console.error(`slotkeeper: ${error.message}`);
    process.exitCode = error.exitCode;
  }
}

/** A child's own output has said why, as a rule. */
class ChildFailed extends Error {
  constructor(commandLine, exitCode, explain) {
    super(`${commandLine} ended with exit code ${exitCode}`);
    this.exitCode = exitCode;
    this.explain = explain;
  }
}

function say(line) {
  console.log(`slotkeeper: ${line}`);
}

// --- dependencies ---

async function installDependencies() {
  const reason = whyInstall();
  if (reason === undefined) return;
  say(`${reason}; running npm ci`);
  // npm tells its scripts which npm it is; without npm, it is the one on PATH
  const { npm_execpath: npm } = process.env;
  const command = npm === undefined ? ['npm'] : [process.execPath, npm];
  // A calling npm passes on its options, such as --global and --omit=dev. Without --ignore-scripts, `prepare` would recurse.
  const here = ['--global=false', '--location=project', '--include=dev', '--ignore-scripts'];
  await run(command[0], [...command.slice(1), 'ci', ...here, '--no-audit', '--no-fund'], { explain: true });
}

/** npm keeps a copy of the lock file beside what it has installed: they have to name the same versions. */
function whyInstall() {
  const wanted = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages;
  const hidden = join(root, 'node_modules', '.package-lock.json');
  if (!existsSync(hidden)) return 'the dependencies are not installed yet';
  const installed = JSON.parse(readFileSync(hidden, 'utf8')).packages;
  for (const [path, { version, optional, peer }] of Object.entries(wanted)) {
    // optional ones are for other platforms as a rule, and are not recorded where they were left out
    if (path === '' || ((optional || peer) && installed[path] === undefined)) continue;
    if (installed[path]?.version !== version) return 'the dependencies are not those of package-lock.json';
  }
  return undefined;
}

// --- build ---

/** TypeScript 7, a native program. The package `typescript` is version 6, whose API the linter and some tests need. */
const compiler = 'typescript-native/bin/tsc';

/** Does not check types: that is the check `types`. */
async function build() {
  const sources = filesBelow('src');
  // The code cache serves only one version of Node.js.
  const fingerprint = createHash('sha256').update(process.version);
  for (const file of [...sources, 'scripts/bundle.js', 'tsconfig.json', 'tsconfig.build.json', 'package-lock.json']) {
    const { mtimeMs, size } = statSync(join(root, file));
    fingerprint.update(`${file} ${mtimeMs} ${size}\n`);
  }
  const state = fingerprint.digest('hex');
  const stamp = join(root, 'dist', '.built-from');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === state && existsSync(join(root, 'dist', 'bin.js'))) return;
  say('building');
  // What runs in browsers has types of its own.
  for (const project of ['tsconfig.build.json', join('src', 'page')]) {
    await run(process.execPath, [join('node_modules', compiler), '-p', project, '--noCheck'], { explain: true });
  }
  const { bundleFiles, makeBundle } = await import('./bundle.js');
  await makeBundle(root);
  const outputs = new Set(['.built-from', ...bundleFiles]);
  for (const source of sources) {
    const output = relative('src', source).replace(/\.ts$/, '.js');
    outputs.add(output);
    if (/\.ts$|\.md$|tsconfig\.json$/.test(source)) continue;
    // what the compiler leaves behind: pages, statements
    mkdirSync(dirname(join(root, 'dist', output)), { recursive: true });
    copyFileSync(join(root, source), join(root, 'dist', output));
  }
  // Not emptied before: an agent may be running from there.
  for (const output of filesBelow('dist')) if (!outputs.has(relative('dist', output))) rmSync(join(root, output));
  if (outputs.has('bin.js')) chmodSync(join(root, 'dist', 'bin.js'), 0o755);
  await run(process.execPath, [join('scripts', 'code-cache.js'), 'dist'], { explain: true });
  writeFileSync(stamp, state);
}

function filesBelow(folder) {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort();
}

// --- checks and tests ---

const checks = {
  types: [compiler, '-p', '.', '--incremental'],
  page: [compiler, '-p', 'src/page', '--noEmit'],
  lint: ['eslint/bin/eslint.js', '--no-warn-ignored', '--pass-on-unpruned-suppressions'],
  format: ['prettier/bin/prettier.cjs', '--check', '--log-level', 'warn', '--ignore-unknown'],
};

/** At the same time: each of them uses one core for the most part. `files`: what `lint` and `format` look at. */
async function check(names = Object.keys(checks), files = ['.'], node = process.execPath) {
  const exitCodes = await Promise.all(
    names.map(async (name) => {
      const [script, ...args] = name === 'lint' || name === 'format' ? [...checks[name], ...files] : checks[name];
      const exitCode = await runToEnd(node, [join('node_modules', script), ...args]);
      say(`check ${name}: ${exitCode === 0 ? 'ok' : 'FAILED'}`);
      return exitCode;
    }),
  );
  const passed = exitCodes.filter((exitCode) => exitCode === 0).length;
  return { passed, failed: exitCodes.length - passed };
}

async function runSelection({ extent, suites, needs, vitest, budgets }, isWholeRun) {
  if (needs.length > 0) await runTypeScript('scripts/prerequisites.ts', needs);
  await prepareFor(suites);
  if (!isWholeRun) return [await runTests(vitest, budgets, process.execPath)];
  await build();
  // The tests that could mind the load of the checks come last.
  return Promise.all([
    check(extent === 'tour' ? ['types', 'page'] : undefined),
    runTests(vitest, budgets, process.execPath),
  ]);
}

/** The preparations use only one core, so the checks and the tests without servers run beside them. */
async function runCi({ suites, needs, budgets }) {
  const { partOfCi } = await importTypeScript('./test-selection.ts');
  const { newCode } = await importTypeScript('./new-code.ts');
  const changed = newCode();
  if (changed === null) throw new ChildFailed('git diff', 1, false);
  const node = await shippedNode();
  const prepare = async () => {
    await prepareFor(suites);
    const types = await check(['types', 'page']);
    await build();
    const managed = await runDemo(process.execPath, ['--ha=manage']);
    return [types, managed, await runDemo(await builtForShippedNode())];
  };
  const early = await Promise.all([
    check(['lint', 'format'], changed, node),
    runTypeScript('scripts/prerequisites.ts', needs).then(() =>
      Promise.all([prepare(), runTests(partOfCi('serverless'), budgets, node)]),
    ),
  ]);
  return [...early.flat(2), await runTests(partOfCi('servers'), budgets, node)];
}

async function prepareFor(suites) {
  if (suites.some((suite) => !suite.serverless)) await runTypeScript('scripts/setup.ts', []);
  const packages = new Set(suites.flatMap((suite) => suite.packages ?? []));
  if (packages.size > 0) await tasks.package(['--fast', ...packages]);
}

async function runDemo(node, args = []) {
  const exitCode = await runToEnd(node, ['--import', 'tsx', 'test/demo/main.ts', ...args]);
  if (interruptedBy !== undefined) throw new ChildFailed('demo', 128 + constants.signals[interruptedBy], false);
  return { passed: Number(exitCode === 0), failed: Number(exitCode !== 0), skipped: 0, exitCode };
}

async function runTests(args, budgets, node) {
  const folder = mkdtempSync(join(tmpdir(), 'slotkeeper-tally-'));
  const tally = join(folder, 'tally.json');
  try {
    const vitest = [join('node_modules', 'vitest', 'vitest.mjs'), 'run', ...args];
    const exitCode = await runToEnd(node, [...vitest, '--reporter=default', '--reporter=./scripts/tally.js'], {
      env: { SLOTKEEPER_TALLY: tally, SLOTKEEPER_BUDGETS: JSON.stringify(budgets) },
      passCtrlC: true,
    });
    if (interruptedBy !== undefined) {
      await untilSandboxesAreGone();
      throw new ChildFailed('vitest', 128 + constants.signals[interruptedBy], false);
    }
    if (!existsSync(tally)) return { passed: 0, failed: 1, skipped: 0, exitCode: exitCode || 1 };
    const { passed, failed, skipped } = JSON.parse(readFileSync(tally, 'utf8'));
    // no test at all, for one, is no test that failed, and fails the run
    return { passed, failed: exitCode === 0 ? failed : Math.max(failed, 1), skipped, exitCode };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** vitest ends at once on Ctrl-C; its workers are still stopping their servers then. */
async function untilSandboxesAreGone() {
  const ours = `slotkeeper-${process.env.SLOTKEEPER_RUN}-`;
  for (let waitedMs = 0; waitedMs < 10_000; waitedMs += 50) {
    if (!readdirSync(tmpdir()).some((name) => name.startsWith(ours))) return;
    await delay(50);
  }
}

// --- children ---

let interruptedBy;

async function importTypeScript(file) {
  const { tsImport } = await import('tsx/esm/api');
  return tsImport(file, import.meta.url);
}

/** Resolves to the Node.js of the packages, which is fetched on first use. */
async function shippedNode() {
  return (await importTypeScript('../test/sandbox/shipped-node.ts')).shippedNode();
}

async function builtForShippedNode() {
  const node = await shippedNode();
  await run(node, [join('scripts', 'bootstrap.js'), 'build']);
  return node;
}

async function runTypeScript(file, args, node = process.execPath) {
  await run(node, ['--import', 'tsx', file, ...args]);
}

async function run(command, args, { explain = false } = {}) {
  const exitCode = await runToEnd(command, args);
  if (interruptedBy !== undefined) throw new ChildFailed(command, 128 + constants.signals[interruptedBy], false);
  if (exitCode !== 0) throw new ChildFailed([command, ...args].join(' '), exitCode, explain);
}

/** Resolves to the exit code. Signals go to the child, and it is waited for: it has servers to stop. */
function runToEnd(command, args, { env = {}, passCtrlC: always = false } = {}) {
  return new Promise((resolve, reject) => {
    if (interruptedBy !== undefined) throw new ChildFailed(command, 128 + constants.signals[interruptedBy], false);
    const child = spawn(command, args, { cwd: root, stdio: 'inherit', env: { ...process.env, ...env } });
    const pass = (signal) => {
      interruptedBy = signal;
      // At a terminal, Ctrl-C has reached the child already, and once more would mean "at once". The test runner does not
      // care, and may be interrupted by another program while it is at a terminal.
      if (signal !== 'SIGINT' || !process.stdin.isTTY || always) child.kill(signal);
    };
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
    for (const signal of signals) process.on(signal, pass);
    const done = () => {
      for (const signal of signals) process.off(signal, pass);
    };
    child.once('error', (error) => {
      done();
      reject(error);
    });
    child.once('exit', (code, signal) => {
      done();
      resolve(code ?? 128 + constants.signals[signal]);
    });
  });
}
