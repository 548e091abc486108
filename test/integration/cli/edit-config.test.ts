import { readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { editConfig, type EditOptions } from '../../../src/commands/config/edit-config.ts';
import { showConfig } from '../../../src/commands/config/show-config.ts';
import { exitCodes } from '../../../src/commands/exit-code.ts';
import { ConfigurationError, UsageError } from '../../../src/commands/failure.ts';
import { list } from '../../../src/commands/status/list.ts';
import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { consulForTest, type ConsulForTest } from '../../support/servers.ts';

describe('edit-config on a real Consul', () => {
  let sandbox: Sandbox;
  let place: ConsulForTest;
  let consul: ConsulClient;
  let scope = '';
  let scopes = 0;
  const never = new AbortController().signal;

  beforeAll(async () => {
    sandbox = await Sandbox.open();
    place = await consulForTest(sandbox);
    consul = clientOf(place.address);
  });
  afterAll(() => sandbox.close());
  beforeEach(() => {
    scopes += 1;
    scope = `edit${scopes}`;
  });

  const keyOf = () => `${place.prefix}/${scope}/config`;
  const stored = async (): Promise<unknown> => {
    const { entries } = await consul.readPrefix(keyOf(), { index: 0, waitMs: 0, signal: never });
    return entries[0] === undefined ? undefined : JSON.parse(entries[0].value ?? '');
  };
  const store = (value: string) => consul.transact([{ verb: 'set', key: keyOf(), value }], never);

  /** A terminal that remembers what it was told. */
  function terminal(more: Partial<Terminal> = {}): Terminal & { readonly lines: string[]; readonly errors: string[] } {
    const lines: string[] = [];
    const errors: string[] = [];
    return {
      lines,
      errors,
      out: (line) => lines.push(line),
      err: (line) => errors.push(line),
      columns: null,
      colour: false,
      env: {},
      onHangup: () => undefined,
      stop: never,
      readInput: () => Promise.resolve(''),
      confirm: null,
      ...more,
    };
  }

  const access = () => ({
    configFile: null,
    consul: `${place.address.host}:${place.address.port}`,
    scope,
    namespace: place.prefix,
    tokenFile: null,
  });
  const edit = (options: Partial<EditOptions>, at: Terminal = terminal()) =>
    editConfig({ ...access(), set: [], pg: [], apply: null, replace: null, force: true, quiet: false, ...options }, at);

  it('makes the key where there is none, and changes single settings', async () => {
    expect(await edit({ set: ['slots.orders.database=shop', 'slots.orders.plugin=pgoutput'] })).toBe(exitCodes.ok);
    expect(await stored()).toEqual({ slots: { orders: { database: 'shop', plugin: 'pgoutput' } } });
    const at = terminal();
    await edit({ set: ['ttl=40', 'slots.orders=null'], pg: ['work_mem=4MB'] }, at);
    expect(await stored()).toEqual({ ttl: 40, postgresql: { parameters: { work_mem: '4MB' } } });
    expect(at.lines).toContain('- slots:');
    expect(at.lines).toContain('+ ttl: 40');
    expect(at.lines.at(-1)).toBe('Configuration changed');
  });

  it('lays a patch from standard input over it, where null takes away', async () => {
    await store('{"ttl":30,"failover_slots":{"restart":"never","drop_extra_slots":false},"own":[1]}');
    const readInput = () => Promise.resolve('failover_slots: {restart: null, recreate_lost: on}\nloop_wait: 5');
    await edit({ apply: '-' }, terminal({ readInput }));
    expect(await stored()).toEqual({
      ttl: 30,
      failover_slots: { drop_extra_slots: false, recreate_lost: true },
      own: [1],
      loop_wait: 5,
    });
  });

  it('refuses what is wrong with all that is wrong, and writes nothing', async () => {
    await store('{"ttl":30}');
    const wrong = edit({ set: ['slots.a.type=logical', 'failover_slots.restart=maybe'] });
    await expect(wrong).rejects.toThrow('the new configuration has 3 errors; nothing was written');
    await wrong.catch((error: unknown) => {
      expect((error as ConfigurationError).problems.map(({ what }) => what).join()).toContain(
        'slots.a.plugin is missing',
      );
    });
    expect(await stored()).toEqual({ ttl: 30 });
  });

  it('does not overwrite what somebody else wrote meanwhile', async () => {
    await store('{"ttl":30}');
    const confirm = async () => {
      await store('{"ttl":50}');
      return true;
    };
    await expect(edit({ set: ['ttl=40'], force: false }, terminal({ confirm }))).rejects.toThrow(
      'changed concurrently',
    );
    expect(await stored()).toEqual({ ttl: 50 });
  });

  it('asks, and takes no for an answer', async () => {
    await store('{"ttl":30}');
    const confirm = () => Promise.resolve(false);
    expect(await edit({ set: ['ttl=40'], force: false }, terminal({ confirm }))).toBe(exitCodes.failure);
    await expect(edit({ set: ['ttl=40'], force: false })).rejects.toThrow(UsageError);
    expect(await stored()).toEqual({ ttl: 30 });
  });

  it('writes nothing when nothing changes', async () => {
    await store('{"ttl":30}');
    const at = terminal();
    await edit({ set: ['ttl=30'] }, at);
    expect(at.lines).toEqual(['Not changed']);
  });

  it('opens an editor', async () => {
    await store('{"ttl":30}');
    await edit({}, terminal({ env: { EDITOR: 'sed -i s/30/35/' } }));
    expect(await stored()).toEqual({ ttl: 35 });
    await expect(edit({}, terminal({ env: { EDITOR: 'false' } }))).rejects.toThrow('the editor "false" failed');
    await expect(edit({}, terminal({ env: { EDITOR: 'sed -i s/ttl/{/' } }))).rejects.toThrow(ConfigurationError);
    expect(await stored()).toEqual({ ttl: 35 });
  });

  /** An editor that is a person: `steps` are what he does to the file, each time that it is opened. */
  const person = async (...steps: readonly string[]) => {
    const script = join(sandbox.folder, `${scope}.sh`);
    const seen = join(sandbox.folder, `${scope}.seen`);
    const cases = steps.map((step, at) => `${at + 1}) ${step} ;;`).join('\n');
    await writeFile(script, `cat "$1" >> ${seen}; echo . >> ${seen}.n\ncase $(wc -l < ${seen}.n) in\n${cases}\nesac\n`);
    const at = terminal({ env: { EDITOR: `sh ${script}` }, confirm: () => Promise.resolve(true) });
    return { at, seen: () => readFile(seen, 'utf8') };
  };

  it('opens a faulty text again, with the mistakes on top', async () => {
    await store('{"ttl":30}');
    const { at, seen } = await person(
      'echo "  loop: {" >> "$1"',
      'sed -i "s/  loop: {/loop_wait: x/" "$1"',
      'sed -i "s/: x/: 5/" "$1"',
    );
    expect(await edit({ force: false }, at)).toBe(exitCodes.ok);
    expect(await stored()).toEqual({ ttl: 30, loop_wait: 5 });
    expect(await seen()).toMatch(
      /^ttl: 30\n#! the edited text cannot be read as YAML[^]*\nttl: 30\n {2}loop: \{\n#! the new configuration has 1 error/,
    );
  });

  it('keeps the text of a person who gives up, and nothing else', async () => {
    await store('{"ttl":30}');
    const { at } = await person('echo "ttl: [" > "$1"', 'true');
    await expect(edit({ force: false }, at)).rejects.toThrow(ConfigurationError);
    const [, kept = ''] = /--replace (.*)$/.exec(at.errors.join('\n')) ?? [];
    expect(await readFile(kept, 'utf8')).toBe('ttl: [\n');
    await rm(dirname(kept), { recursive: true });
    expect(await stored()).toEqual({ ttl: 30 });
  });

  it.each([
    ['emptied', ': > "$1"'],
    ['left as it is', 'true'],
  ])('changes nothing when the text is %s', async (_what, step) => {
    await store('{"ttl":30}');
    const { at } = await person(step);
    expect(await edit({ force: false }, at)).toBe(exitCodes.ok);
    expect([at.lines, at.errors]).toEqual([['Not changed'], []]);
    expect(await stored()).toEqual({ ttl: 30 });
  });

  it('replaces a value that is nested too deeply, and stores YAML 1.1 booleans', async () => {
    await store(`{"x":${'['.repeat(100_000)}${']'.repeat(100_000)}}`);
    const file = join(sandbox.folder, 'shallow.yaml');
    await writeFile(file, 'failsafe_mode: yes\n');
    await edit({ replace: file, set: ['postgresql.use_pg_rewind=off'] });
    expect(await stored()).toEqual({ failsafe_mode: true, postgresql: { use_pg_rewind: false } });
  });

  it('writes up to the size limit, and refuses more', async () => {
    await store('{}');
    await edit({ set: [`x=${'x'.repeat(376 * 1024 - 8)}`] });
    await expect(edit({ set: ['y=1'] })).rejects.toThrow('limit of 376 KiB');
  });

  it('changes other settings while a slot entry is invalid, but adds no such entry', async () => {
    await store('{"slots":{"a":{"type":"logical"}}}');
    await edit({ set: ['ttl=40'] });
    await expect(edit({ set: ['slots.b.type=logical'] })).rejects.toThrow('nothing was written');
    expect(await stored()).toEqual({ slots: { a: { type: 'logical' } }, ttl: 40 });
  });

  it('can mend a value that is not JSON, which list and show-config tell of', async () => {
    await store('{oops');
    const shown = terminal();
    expect(await showConfig({ ...access(), json: false }, shown)).toBe(exitCodes.badConfiguration);
    expect(shown.lines).toEqual(['{oops']);
    const listed = terminal();
    const form = { format: 'pretty', json: false, isTree: false, isExtended: false, withTime: false } as const;
    await list({ ...form, clusters: [access()], everySeconds: null }, listed);
    expect(listed.lines).toContain(
      ' ! the cluster configuration is not JSON: line 1, column 2: expected a key in double quotes',
    );
    await expect(edit({ set: ['ttl=30'] })).rejects.toThrow('use --replace');
    const file = join(sandbox.folder, 'config.yaml');
    await writeFile(file, 'ttl: 45\n');
    await edit({ replace: file });
    expect(await stored()).toEqual({ ttl: 45 });
  });
});
