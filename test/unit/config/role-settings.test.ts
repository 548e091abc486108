import { describe, expect, test } from 'vitest';
import { managedSelf } from '../../../src/agent/ports.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import type { DynamicConfig } from '../../../src/domain/config.ts';
import type { ManagedSelf } from '../../../src/domain/managed.ts';
import { effectivePostgres } from '../../../src/manage/plan/cluster-postgres.ts';
import { wantedServerPlan } from '../../../src/manage/plan/server-plan.ts';
import { down, managed } from '../../support/lead.ts';

const decodeFile = (postgresql: object) =>
  decodeAgentConfig(
    JSON.stringify({
      scope: 'shop',
      name: 'a',
      ha: 'manage',
      consul: {},
      postgresql: { data_dir: '/d', ...postgresql },
    }),
    {},
  );

function own(postgresql: object): ManagedSelf | null {
  const loaded = decodeFile(postgresql);
  if ('problems' in loaded) throw new Error(loaded.problems[0]?.what);
  expect(loaded.config.unused).toEqual([]);
  return managedSelf(loaded.config);
}

function cluster(postgresql: object, more: object = {}): DynamicConfig {
  const { config, problems } = decodeDynamicConfig(JSON.stringify({ postgresql, ...more }), 'manage');
  expect(problems).toEqual([]);
  return config!;
}

describe('settings by role', () => {
  test("the cluster's key for a role overrides the file's general one", () => {
    const file = own({ pg_hba: ['file'], pg_ident: ['file'], parameters: { work_mem: '1MB', jit: 'off' } });
    const { postgresql } = cluster({ pg_hba_replica: ['role'], parameters_replica: { work_mem: '2MB' } }).lead;
    expect(effectivePostgres(file, postgresql, 'replica')).toMatchObject({
      hba: ['role'],
      ident: ['file'],
      parameters: { work_mem: '2MB', jit: 'off' },
    });
    for (const role of ['primary', 'standby_leader'] as const)
      expect(effectivePostgres(file, postgresql, role)).toMatchObject({
        hba: ['file'],
        parameters: { work_mem: '1MB' },
      });
  });

  test("the file's key for a role replaces the cluster's as a whole", () => {
    const file = own({ parameters_primary: { jit: 'on' }, pg_ident_primary: ['file'] });
    const { postgresql } = cluster({ parameters_primary: { work_mem: '2MB' }, pg_ident_primary: ['cluster'] }).lead;
    const { parameters, ident } = effectivePostgres(file, postgresql, 'primary');
    expect({ parameters, ident }).toEqual({ parameters: { jit: 'on' }, ident: ['file'] });
  });

  test('each server gets the settings of the role that it has or is started in', () => {
    const lines = { pg_hba_primary: ['primary'], pg_hba_replica: ['replica'], pg_hba_standby_leader: ['remote'] };
    const config = cluster(lines);
    const local = down({ kind: 'empty' });
    expect(wantedServerPlan(managed('alpha'), config).hba).toEqual(['primary']);
    expect(wantedServerPlan(managed('alpha', { local }), config).hba).toEqual(['primary']);
    expect(wantedServerPlan(managed('beta'), config).hba).toEqual(['replica']);
    const following = cluster(lines, { standby_cluster: { host: 'east' } });
    expect(wantedServerPlan(managed('alpha', { local }), following).hba).toEqual(['remote']);
    expect(wantedServerPlan(managed('beta'), following).hba).toEqual(['replica']);
  });

  test('a role cannot change what members must agree on', () => {
    const raw = '{"postgresql":{"parameters_replica":{"max_connections":30}}}';
    const { config, problems } = decodeDynamicConfig(raw, 'manage');
    expect(problems[0]?.what).toContain('postgresql.parameters_replica.max_connections is not used');
    expect(wantedServerPlan(managed('beta'), config!).parameters['max_connections']).toBe('100');
  });

  test.each([{ pg_hba_replica: 'HUSH' }, { pg_hba_replika: ['HUSH'] }])(
    'refuses %j without showing the value',
    (postgresql) => {
      const decoded = decodeDynamicConfig(JSON.stringify({ postgresql }), 'manage');
      expect(decoded.config).toBeNull();
      expect(decodeFile(postgresql)).toHaveProperty('problems');
      expect(JSON.stringify([decoded, decodeFile(postgresql)])).not.toContain('HUSH');
    },
  );
});

test('hot_standby: on is accepted without a warning', () => {
  expect(cluster({ parameters: { hot_standby: 'on' } }).lead.postgresql.parameters).toEqual({});
  expect(own({ parameters: { hot_standby: true } })?.parameters).toEqual({});
});
