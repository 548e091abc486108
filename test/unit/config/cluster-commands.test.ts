import { lastValueFrom, of, toArray } from 'rxjs';
import { describe, expect, test } from 'vitest';
import { effectiveCommands } from '../../../src/cluster/commands.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { noCallbacks, type ServerCommands } from '../../../src/domain/server-commands.ts';
import { type CallbackTurn, dueCallbacks } from '../../../src/manage/act/callbacks.ts';
import { commandsOf } from '../../../src/manage/view/commands.ts';
import type { View } from '../../../src/turn/view.ts';
import { managed } from '../../support/lead.ts';

const decode = (config: object) => decodeDynamicConfig(JSON.stringify(config), 'manage');

function commands(file: object, postgresql: object, more: object = {}): ServerCommands {
  const text = { scope: 'shop', name: 'a', ha: 'manage', consul: {}, postgresql: { data_dir: '/d', ...file } };
  const loaded = decodeAgentConfig(JSON.stringify(text), {});
  const { config, problems } = decode({ postgresql, ...more });
  if ('problems' in loaded || config === null) throw new Error(JSON.stringify([loaded, problems]));
  return effectiveCommands(loaded.config.managed!.postgresql.commands, config.lead);
}

describe('commands in the cluster configuration', () => {
  const hooks = {
    callbacks: { on_start: 'up', on_stop: 'down' },
    pre_promote: 'fence "the others"',
    before_stop: 'drain',
  };

  test('apply where the file has none', () => {
    expect(decode({ postgresql: hooks }).problems).toEqual([]);
    expect(commands({}, hooks)).toMatchObject({
      callbacks: { on_start: ['up'], on_stop: ['down'], on_reload: null },
      prePromote: ['fence', 'the others'],
      beforeStop: ['drain'],
    });
  });

  test("each key of the file replaces the cluster's as a whole, even an empty one", () => {
    expect(commands({ callbacks: { on_start: 'own' }, pre_promote: '' }, hooks)).toMatchObject({
      callbacks: { on_start: ['own'], on_stop: null },
      prePromote: null,
      beforeStop: ['drain'],
    });
    expect(commands({ callbacks: {} }, hooks).callbacks).toEqual(noCallbacks);
  });

  test('the list of replica methods and their sections may be in different places', () => {
    const sections = { backup: { command: 'restore', no_leader: true }, basebackup: [{ 'max-rate': '1M' }] };
    const list = { create_replica_methods: ['backup', 'basebackup', 'other'] };
    const expected = [
      { command: ['restore'], noLeader: true },
      { options: [{ name: 'max-rate', value: '1M' }] },
      { command: ['other'] },
    ];
    expect(decode({ postgresql: { ...list, ...sections } }).problems).toEqual([]);
    expect(commands({}, { ...list, ...sections }).replicaMethods).toMatchObject(expected);
    expect(commands(sections, list).replicaMethods).toMatchObject(expected);
    expect(commands(list, sections).replicaMethods).toMatchObject(expected);
    expect(commands({ backup: { command: 'own' } }, { ...list, ...sections }).replicaMethods[0]).toMatchObject({
      command: ['own'],
      noLeader: false,
    });
  });

  test('standby_cluster can list a method of either place', () => {
    const more = { standby_cluster: { host: 'east', create_replica_methods: ['own', 'shared'] } };
    const postgresql = { shared: { command: 'b' } };
    expect(decode({ postgresql, ...more }).problems).toEqual([]);
    const { remoteMethods, replicaMethods } = commands({ own: { command: 'a' } }, postgresql, more);
    expect(remoteMethods).toMatchObject([{ command: ['a'] }, { command: ['b'] }]);
    expect(replicaMethods).toEqual([{ kind: 'basebackup', options: [] }]);
  });

  test('an option of pg_basebackup that slotkeeper sets itself is skipped with a warning', () => {
    const postgresql = { basebackup: [{ 'wal-method': 'fetch' }, 'verbose'] };
    expect(decode({ postgresql }).problems).toMatchObject([{ severity: 'warning', code: 'config_unused' }]);
    expect(commands({}, postgresql).replicaMethods).toMatchObject([{ options: [{ name: 'verbose' }] }]);
  });

  test.each([{ pre_promote: 'fence "HUSH' }, { pre_promote: ['HUSH'] }, { pre_promot: 'HUSH' }])(
    '%j is an error, not an absent command',
    (postgresql) => {
      const { config, problems } = decode({ postgresql });
      expect(config).toBeNull();
      expect(problems).toHaveLength(1);
      expect(JSON.stringify(problems)).not.toContain('HUSH');
    },
  );

  test.each([
    { callbacks: { on_strat: 'HUSH' } },
    { create_replica_methods: 'HUSH' },
    { create_replica_methods: ['backup'], backup: { command: ['HUSH'] } },
  ])('%j is a warning, because release 0.1.0 accepted it', (postgresql) => {
    const { config, problems } = decode({ postgresql });
    expect(config).not.toBeNull();
    expect(problems).toMatchObject([{ severity: 'warning' }]);
    expect(JSON.stringify(problems)).not.toContain('HUSH');
  });
});

describe('while the cluster configuration is unknown', () => {
  const known = managed('alpha');
  const unknown: View = { ...known, config: null, consul: { ...known.consul, keys: null } };
  const unseen: View = { ...unknown, local: { ...known.local, look: null } };
  const due = (...views: readonly View[]) => {
    const turns = views.map((view): CallbackTurn => ({ view, learnt: { kind: 'tick', atMs: 0, wallMs: 0 } }));
    return lastValueFrom(dueCallbacks(of(...turns)).pipe(toArray()), { defaultValue: [] });
  };

  test('so are the commands', () => {
    expect(commandsOf(unknown)).toBeNull();
  });

  test('on_start waits for it', async () => {
    expect(await due(unseen, unknown, unknown)).toEqual([]);
    expect(await due(unseen, unknown, unknown, known, known)).toEqual([{ kind: 'on_start', role: 'primary' }]);
  });
});
