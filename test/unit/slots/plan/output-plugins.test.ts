import { describe, expect, test } from 'vitest';
import { plan } from '../../../../src/agent/plan/plan.ts';
import type { StatusExtras } from '../../../../src/domain/cluster.ts';
import { textOf } from '../../../../src/domain/hints/hint.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import { unprintableWith } from '../../../../src/slots/view/output-plugins.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aManagedSelf, managed, withConfig } from '../../../support/lead.ts';
import { aConfig, aStatusWith, holdOf, kindsOf, withLook } from '../../../support/situations.ts';
import { aLogicalReport, aLogicalSlot, aStandbyLook } from '../../../support/turns.ts';

const { plugin } = aLogicalReport();
const listing = (outputPlugins: readonly string[] | null, over: Partial<ServerLook> = {}): Partial<ServerLook> => ({
  ...over,
  settings: { ...aStandbyLook().settings, outputPlugins },
});
const declaring = (wanted: string) =>
  aConfig({ slots: new Map([['orders', { type: 'logical', database: 'shop', plugin: wanted }]]) });
const problemsOf = (view: View) => plan(view).problems.map(({ code, fix }) => [code, textOf(fix)]);

describe('an output plugin that the server refuses', () => {
  const refused = withLook('beta', listing(['pgoutput', '$libdir/other']), { config: declaring('wal2json') });

  test('is told with the command that allows it, and keeps what is listed', () => {
    expect(problemsOf(withLook('beta', listing([])))).toEqual([
      [
        'output_plugin_refused',
        `run \`ALTER SYSTEM SET output_plugin_libraries = ${plugin};\` on beta as a superuser, then run \`SELECT pg_reload_conf();\` on beta as a superuser`,
      ],
    ]);
    expect(problemsOf(refused)).toContainEqual([
      'output_plugin_refused',
      'run `ALTER SYSTEM SET output_plugin_libraries = pgoutput, "$libdir/other", wal2json;` on beta as a superuser, then run `SELECT pg_reload_conf();` on beta as a superuser',
    ]);
  });

  test('keeps a slot on a standby from being ready', () => {
    const [verdict] = withLook('beta', listing([])).verdicts;
    expect(verdict?.verdict).toMatchObject({ kind: 'not_ready', reason: { code: 'plugin_not_listed' } });
  });

  test('is not tried on the primary', () => {
    const view = withLook('alpha', listing(['pgoutput'], { slots: [] }), { config: declaring('wal2json') });
    expect(kindsOf(view)).not.toContain('create_logical_slot');
    expect(holdOf(view, 'slot orders')).toMatch(/output_plugin_libraries/);
  });

  test('is none of a slot that is being made, which has no plugin yet', () => {
    const slots = [aLogicalSlot({ name: 'new', plugin: '', confirmedFlushLsn: null, active: true })];
    expect(problemsOf(withLook('alpha', listing(['pgoutput'], { slots })))).toEqual([]);
  });

  test('is none where the server is older than the setting', () => {
    expect(problemsOf(withLook('beta', listing(null)))).toEqual([]);
  });
});

test('an output plugin that is not installed keeps a slot from being ready, and is told', () => {
  const view = withLook('beta', { missingPlugins: [plugin] });
  expect(view.verdicts[0]?.verdict.kind).toBe('not_ready');
  expect(problemsOf(view)).toEqual([
    ['output_plugin_missing', `install the package that provides ${plugin} for this PostgreSQL version on this host`],
  ]);
});

test('a type that does not load keeps the slots that would print it from being ready', () => {
  const type = { database: 'shop', type: 'public.geometry', isPublished: true, message: 'could not access file' };
  const verdictWith = (over: Partial<typeof type>) =>
    withLook('beta', { unloadableTypes: [{ ...type, ...over }] }).verdicts[0]?.verdict;
  expect(verdictWith({})).toMatchObject({ kind: 'not_ready', reason: { code: 'type_not_loadable' } });
  expect(verdictWith({ isPublished: false })?.kind).toBe('ready');
  expect(verdictWith({ database: 'other' })?.kind).toBe('ready');

  const unpublished = aStandbyLook({ unloadableTypes: [{ ...type, isPublished: false }] });
  expect(unprintableWith(unpublished, { database: 'shop', plugin: 'wal2json' })).not.toBeNull();
});

describe('the list of a managed server', () => {
  const listOf = (look: Partial<ServerLook>, parameters: Readonly<Record<string, string>> = {}): string | undefined => {
    const usual = managed('alpha', { config: declaring('wal2json') });
    const view: View = {
      ...usual,
      self: { ...usual.self, managed: aManagedSelf({ parameters }) },
      local: { ...usual.local, look: { ...usual.local.look!, ...look } },
    };
    expect(problemsOf(view).filter(([code]) => code === 'output_plugin_refused')).toEqual([]);
    return withConfig(wantedServerPlan, view).parameters['output_plugin_libraries'];
  };

  test('gets the plugins of declared slots', () => {
    expect(listOf(listing(['pgoutput', 'test_decoding']))).toBe('pgoutput, test_decoding, wal2json');
  });

  test('is the same once it is in force', () => {
    expect(listOf(listing(['pgoutput', 'wal2json']))).toBe('pgoutput, wal2json');
  });

  test('keeps what operators have configured', () => {
    expect(listOf(listing(['pgoutput']), { output_plugin_libraries: '"Mine"' })).toBe('"Mine", wal2json, pgoutput');
  });

  test('is not written for a server that does not know it: that would not start', () => {
    expect(listOf(listing(null))).toBeUndefined();
  });
});

describe.each(['alpha', 'beta'])('the list of %s after the last declaration is removed', (member) => {
  const retiring = new Map([['orders', { type: 'logical', sinceWallMs: 0 } as const]]);
  const listOf = (published: Partial<StatusExtras>, parameters: Readonly<Record<string, string>> = {}) => {
    const logical = new Map([['orders', aLogicalReport({ plugin: 'wal2json' })]]);
    const usual = managed(member, {
      config: aConfig({ slots: new Map() }),
      self: { managed: aManagedSelf({ parameters }) },
      look: listing(['pgoutput', 'wal2json']),
    });
    const view = { ...usual, memory: { ...usual.memory, lastStatus: aStatusWith({ logical, ...published }) } };
    return withConfig(wantedServerPlan, view).parameters['output_plugin_libraries'];
  };

  test.each([
    ['until the leader publishes the grace period', { declared: ['orders'] }],
    ['during the grace period', { retiring }],
  ])('keeps the plugin %s', (_when, published) => {
    expect(listOf(published)).toBe('pgoutput, wal2json');
    expect(listOf(published, { output_plugin_libraries: 'pgoutput' })).toBe('pgoutput, wal2json');
  });

  test('is left to the operator once the slot is gone, or only followed', () => {
    expect(listOf({ logical: new Map() })).toBeUndefined();
    expect(listOf({}, { output_plugin_libraries: 'pgoutput' })).toBe('pgoutput');
  });
});
