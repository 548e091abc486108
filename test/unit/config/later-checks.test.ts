import { describe, expect, test } from 'vitest';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { errorsOfChange } from '../../../src/config/change-errors.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';

const decode = (document: object, lastGood?: object) =>
  decodeDynamicConfig(JSON.stringify(document), 'manage', lastGood && JSON.stringify(lastGood));

describe('a stored configuration that release 0.1.0 accepted', () => {
  const stored = [
    { paused: 'last on Monday' },
    { paused: true },
    { slot: 'see the wiki' },
    { slots: { orders: { database: 'shop', plugin: 'pgoutput', plugins: 'tried wal2json' } } },
    { postgresql: { create_replica_methods: 'pgbackrest' } },
    { postgresql: { parameters_primary: { work_mem: [] } } },
    { failover_timeout: 'soon' },
  ];

  test.each(stored)('stays in force with a warning: %j', (more) => {
    const { config, problems } = decode({ ttl: 60, ...more });
    expect(config).toMatchObject({ ttl: 60, pause: false });
    expect(config?.invalidSlots).toBeUndefined();
    expect(problems).toMatchObject([{ severity: 'warning' }]);
  });

  test.each(stored)('can be edited, but no edit can add %j', (more) => {
    const after = decode({ ttl: 90, ...more });
    expect(errorsOfChange(JSON.stringify({ ttl: 60, ...more }), after, 'manage')).toEqual([]);
    expect(errorsOfChange('{"ttl":60}', after, 'manage')).toMatchObject([{ severity: 'error' }]);
  });

  test('keeps the last good value of the setting, while other changes take effect', () => {
    const { config } = decode(
      { ttl: 90, failover_timeout: 'soon', paused: true },
      { failover_timeout: 20, pause: true },
    );
    expect(config).toMatchObject({ ttl: 90, pause: true, lead: { failoverTimeout: 20 } });
  });

  test.each([{ synchronus_mode: true }, { slot: { orders: {} } }, { postgresql: { pre_promote: ['fence'] } }])(
    'needs a saved copy to stay in force with %j, because the default is unsafe',
    (more) => {
      const document = { ttl: 60, ...more };
      expect(decode(document).config).toBeNull();
      expect(decode(document, document).config?.ttl).toBe(60);
    },
  );

  test('is still invalid with an error that every release refused', () => {
    expect(decode({ paused: 'note', ttl: 'soon' }).config).toBeNull();
    expect(decode({ failover_slots: { methd: 'auto' } }).config).toBeNull();
  });
});

describe("an agent's file that release 0.1.0 accepted", () => {
  const read = (more: string) =>
    decodeAgentConfig(`scope: shop\nname: alpha\nconsul: {}\npostgresql: {data_dir: /srv/data}\n${more}`, {});

  test('starts the agent with the defaults for an invalid section log, and warns of each value', () => {
    const loaded = read('log: {level: DEBUG, dir: /logs, file_size: 25MB, mode: 640, format: "%(trace_id)s"}');
    const named = ['file_size', 'mode', 'format'].map((name): unknown =>
      expect.stringContaining(`log.${name} (line 5)`),
    );
    expect(loaded).toMatchObject({
      config: { log: { level: 'debug', format: 'plain', files: { sizeBytes: 25_000_000, mode: null } }, notes: named },
    });
  });

  test('is still refused for another error', () => {
    expect(read('log: {mode: 640}\ntags: 7')).toHaveProperty('problems');
  });
});
