import { execFile, spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/commands/exit-code.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));
let folder = '';

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));

interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Runs the program with nothing in its environment but what is given. */
function slotkeeper(words: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, ['dist/bin.js', ...words], {
      cwd: root,
      env: { PATH: process.env['PATH'], HOME: folder, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let out = '';
    let err = '';
    child.stdout.on('data', (chunk: Buffer) => (out += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (err += chunk.toString()));
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, out, err }));
  });
}

async function file(name: string, text: string): Promise<string> {
  const path = join(folder, name);
  await writeFile(path, text);
  return path;
}

/** A port that nobody listens on: reserved, and never given out. */
const nobody = '127.0.0.1:1';

describe('slotkeeper', { timeout: 30_000 }, () => {
  it.each([
    [['--help'], 'slotkeeper edit-config'],
    [['slots', '--help'], 'slotkeeper slots --history'],
    [['doctor', '--help'], '[default: "/etc/slotkeeper/slotkeeper.yml"]'],
    [['edit-config', '--help'], 'slots.orders.plugin=pgoutput'],
  ])('teaches: %j', async (words, taught) => {
    const { code, out } = await slotkeeper(words);
    expect(code).toBe(0);
    expect(out.replaceAll(/\s+/g, ' ')).toContain(taught);
  });

  it('says which Node.js it needs on one that is too old', async () => {
    const { engines } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as { engines: { node: string } };
    const old = `data:text/javascript,Object.defineProperty(process.versions,'node',{value:'25.9.0'})`;
    const { code, err } = await slotkeeper(['--version'], { NODE_OPTIONS: `--import=${old}` });
    expect(err).toContain(`slotkeeper needs Node.js ${engines.node.replace('>=', '')} or later; this is `);
    expect(code).toBe(1);
  });

  it('ends an agent that has failed, whatever it still has open', async () => {
    const busy = 'data:text/javascript,setInterval(()=>{},1000)';
    const { code } = await slotkeeper(['agent', await file('broken.yml', 'scope: [')], {
      NODE_OPTIONS: `--import=${busy}`,
    });
    expect(code).toBe(exitCodes.badConfiguration);
  });

  it('ends in order when nobody reads on, as with | head', async () => {
    const script = 'node dist/bin.js settings | head -n 1; echo "${PIPESTATUS[0]}"';
    const { stdout, stderr } = await promisify(execFile)('bash', ['-c', script], { cwd: root });
    expect(stdout).toMatch(/^.*The agent's file.*\n0\n$/);
    expect(stderr).toBe('');
  });

  it.each([
    [[], 'no command was given'],
    [['lisst'], 'Did you mean list?'],
    [['list', '--jsn'], 'Unknown argument'],
    [['agent', 'a.yml', 'b.yml'], 'Unknown argument: b.yml'],
    [['list', '--scope'], 'scope'],
    [['upgrade', '--to', 'abc'], '--to is "abc"; allowed: 17 or 18'],
  ])('ends with 2 for a wrong command line: %j', async (words, message) => {
    const { code, out, err } = await slotkeeper(words);
    expect(err).toContain(message);
    expect(code).toBe(2);
    expect(out + err).not.toMatch(/\n\s+at /);
  });

  it.each(['agent', 'plan', 'doctor'])(
    '%s ends with 3 for a wrong configuration and lists all of it',
    async (command) => {
      const path = await file(
        'bad.yml',
        'scope: a//b\nconsul: {token: [HUSH]}\npostgresql: {listen: HUSH2@}\nlogg: {}\n',
      );
      const { code, out, err } = await slotkeeper([command, path]);
      expect(code).toBe(3);
      expect(err).toContain(`slotkeeper: 6 errors in ${path}\n`);
      expect(err.match(/^ {2}- /gm)).toHaveLength(6);
      expect(err).toContain('consul.token (line 2) is ***');
      expect(out + err).not.toContain('HUSH]');
      expect(out + err).not.toMatch(/\n\s+at /);
    },
  );

  it.each([
    [['--ha', 'lead'], 3, 'ha (--ha) is "lead"; allowed: one of observe, manage, beside'],
    [['--ha=lead'], 3, 'ha (--ha) is "lead"; allowed: one of observe, manage, beside'],
    [['--ha'], 2, 'Not enough arguments following: ha'],
  ])('agent says what is wrong with %j', async (words, wanted, message) => {
    const path = await file('good.yml', 'scope: a\nname: b\nconsul: {}\npostgresql: {data_dir: /nowhere}\n');
    const { code, err } = await slotkeeper(['agent', path, ...words]);
    expect(err).toContain(message);
    expect(code).toBe(wanted);
  });

  it.each([
    'agent --ha manage FILE',
    'agent --ha=manage FILE',
    '--ha manage agent FILE',
    'agent --ha manage --debug -c FILE',
    'agent --ha manage -- FILE',
  ])('reads the named file: %s', async (line) => {
    const path = await file('named.yml', 'scope: a//b\n');
    const { code, err } = await slotkeeper(line.split(' ').map((word) => (word === 'FILE' ? path : word)));
    expect(err).toContain(` in ${path}\n`);
    expect(err).toContain('"a//b"');
    expect(err).not.toContain('(--ha)');
    expect(code).toBe(3);
  });

  it('does not take an argument named upgrade for the command', async () => {
    const consul = createServer(() => child.kill('SIGHUP'));
    await new Promise<void>((resolve) => consul.listen(0, '127.0.0.1', resolve));
    const { port } = consul.address() as AddressInfo;
    const words = ['list', 'upgrade', '--consul', `127.0.0.1:${port}`];
    const child = spawn(process.execPath, ['dist/bin.js', ...words], { cwd: root, stdio: 'ignore' });
    await new Promise((resolve) => child.on('exit', resolve));
    consul.close();
    expect(child.signalCode).toBe('SIGHUP');
  });

  it('ends with 3 when it is not clear which cluster is meant', async () => {
    const { code, err } = await slotkeeper(['list']);
    expect(code).toBe(3);
    expect(err).toContain('scope is missing');
    const missing = await slotkeeper(['list'], { PATRONICTL_CONFIG_FILE: join(folder, 'absent.yml') });
    expect(missing.code).toBe(3);
    expect(missing.err).toContain('could not read the file');
  });

  it.each(['list', 'slots', 'history', 'show-config', 'edit-config'])(
    '%s ends with 4 without Consul',
    async (command) => {
      const { code, out, err } = await slotkeeper([command, '--scope', 'main', '--consul', nobody], {
        CONSUL_HTTP_TOKEN: 'HUSH',
      });
      expect(err).toMatch(/^slotkeeper: [^\n]*ECONNREFUSED[^\n]*\n$/);
      expect(code).toBe(4);
      expect(out + err).not.toContain('HUSH');
    },
  );

  it('finds Consul and the scope in a configuration file, which the command line overrules', async () => {
    const config = await file('patronictl.yaml', `scope: main\nconsul: {host: "${nobody}"}\nctl: {insecure: true}\n`);
    expect((await slotkeeper(['list', '-c', config])).code).toBe(4);
    expect((await slotkeeper(['list'], { PATRONICTL_CONFIG_FILE: config })).code).toBe(4);
    const overruled = await slotkeeper(['list', '-c', config, '--scope', 'a//b', '--consul', 'x:y']);
    expect(overruled.code).toBe(3);
    expect(overruled.err).toContain('scope (--scope) is "a//b"');
    expect(overruled.err).toContain('consul.url (--consul) is "x:y"');
  });

  it('says nothing when its reader leaves early', async () => {
    const program = `${process.execPath} dist/bin.js settings`;
    const child = spawn('/bin/sh', ['-c', `{ ${program}; echo "ended with $?" >&2; } | head -1`], {
      cwd: root,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let err = '';
    for await (const chunk of child.stderr) err += String(chunk);
    expect(err).toBe('ended with 0\n');
  });

  it('upgrade goes on when the connection to its terminal is lost', async () => {
    const consul = createServer((_request, response) => {
      child.kill('SIGHUP');
      setTimeout(() => response.writeHead(403).end('by then it had gone on'), 200);
    });
    await new Promise<void>((resolve) => consul.listen(0, '127.0.0.1', resolve));
    const { port } = consul.address() as AddressInfo;
    const path = await file(
      'manage.yml',
      `scope: a\nname: b\nha: manage\nconsul: {url: "http://127.0.0.1:${port}"}\npostgresql: {data_dir: ${folder}/data}\n`,
    );
    const child = spawn(process.execPath, ['dist/bin.js', 'upgrade', path, '--to=18'], {
      cwd: root,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let err = '';
    for await (const chunk of child.stderr) err += String(chunk);
    consul.close();
    expect(err).toContain('by then it had gone on');
  });

  it('leads to init where there is no file', async () => {
    const { code, err } = await slotkeeper(['doctor', join(folder, 'absent.yml')]);
    expect(err).toContain('[run slotkeeper init to create one]');
    expect(code).toBe(3);
    const empty = await slotkeeper(['doctor', await file('empty.yml', '# nothing yet\n')]);
    expect(empty.err).toMatch(/^slotkeeper: .*empty\.yml has no settings yet; run slotkeeper init to write them\n$/);
    expect(empty.code).toBe(3);
  });

  it('shows where an error arose only when asked', async () => {
    const { err } = await slotkeeper(['list', '--scope', 'main', '--consul', nobody, '--debug']);
    expect(err).toMatch(/\n\s+at /);
  });
});
