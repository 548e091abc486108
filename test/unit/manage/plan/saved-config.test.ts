import { describe, expect, test } from 'vitest';
import { configProblems } from '../../../../src/agent/plan/config-problems.ts';
import { plan } from '../../../../src/agent/plan/plan.ts';
import { withConfigInForce } from '../../../../src/agent/view/last-good-config.ts';
import type { Action } from '../../../../src/domain/action.ts';
import type { DynamicConfig } from '../../../../src/domain/config.ts';
import { hints } from '../../../../src/domain/runbook/problems.ts';
import { isPaused } from '../../../../src/turn/select.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aManagedSelf, leadConfig, managed, managedKeys, term } from '../../../support/lead.ts';
import { actionsOf, after, done, failed, kindsOf } from '../../../support/situations.ts';
import { aKey, sessionOf, systemIdentifier } from '../../../support/turns.ts';

const text = '{"ttl":45}';
const config = leadConfig({}, { ttl: 45 });
const keysWith = (value: DynamicConfig | null, configText: string) => managedKeys({ config: aKey(value), configText });
const lost = managedKeys({ config: null, configText: null });

describe('the configuration beside the data', () => {
  const saved = (view: View) => actionsOf(view, 'save_config').map((action) => action.text);

  test('is written when it is another than the one there, on every member', () => {
    for (const name of ['alpha', 'beta']) {
      const view = managed(name, { keys: keysWith(config, text), lead: { data: { savedConfig: { text: null } } } });
      expect(saved(view)).toEqual([text]);
      const over = after(view, [done({ kind: 'save_config', text }, null)]);
      expect(over.memory.lead.data.savedConfig).toEqual({ text });
      expect(saved(over)).toEqual([]);
    }
  });

  test('stays as it is while it has not been read, and where the one in Consul is wrong or gone', () => {
    expect(saved(managed('beta', { keys: keysWith(config, text), lead: { data: { savedConfig: null } } }))).toEqual([]);
    expect(
      saved(managed('beta', { keys: keysWith(null, '{"ttl":'), lead: { data: { savedConfig: { text } } } })),
    ).toEqual([]);
    expect(saved(managed('beta', { keys: lost, lead: { data: { savedConfig: { text } } } }))).toEqual([]);
  });

  test('is saved again after a copy', () => {
    const upstream = { member: 'alpha', host: 'alpha.test', port: 5432, slot: null };
    const view = managed('beta', { keys: keysWith(config, text), lead: { data: { savedConfig: { text } } } });
    const over = after(view, [
      done({ kind: 'clone', source: upstream, url: 'postgres://alpha.test', methods: [] }, null),
    ]);
    expect(over.memory.lead.data.savedConfig).toEqual({ text: null });
  });
});

describe.each([true, false])('the change to pause: %s', (pause) => {
  const wanted = JSON.stringify({ pause });
  const save = { kind: 'save_config', text: wanted } as const;
  const inForce = leadConfig({}, { pause });
  const members = new Map(managedKeys().members);
  const own = members.get('beta')!;
  members.set('beta', { ...own, value: { ...own.value!, pause: !pause } });
  const view = managed('beta', {
    config: inForce,
    keys: managedKeys({ config: aKey(inForce), configText: wanted, members }),
    lead: { data: { savedConfig: { text: JSON.stringify({ pause: !pause }) } } },
  });
  const isAcknowledged = (now: View): boolean => plan(now).member.pause === pause;

  test('takes effect at once, and is acknowledged when it is saved', () => {
    expect(isPaused(view)).toBe(pause);
    expect(isAcknowledged(view)).toBe(false);
    expect(isAcknowledged(after(view, [{ kind: 'started', action: save }]))).toBe(false);
    expect(isAcknowledged(after(view, [done(save, null)]))).toBe(true);
  });

  test('is not acknowledged while saving waits for an action on the running server', () => {
    const action = { kind: 'checkpoint' } as Action;
    const busy = { ...view, running: new Map([['server' as const, { action, sinceMs: view.nowMs }]]) };
    expect(kindsOf(busy)).not.toContain('save_config');
    expect(isAcknowledged(busy)).toBe(false);
  });

  test('is acknowledged if saving fails, or if no server runs', () => {
    expect(isAcknowledged(after(view, [failed(save)]))).toBe(true);
    const contact = { kind: 'broken', sinceMs: view.nowMs, why: 'no data directory' } as const;
    expect(isAcknowledged({ ...view, local: { ...view.local, contact, look: null } })).toBe(true);
  });
});

describe('a configuration that Consul has lost', () => {
  const published = (view: View) => actionsOf(view, 'publish_config').map((action) => action.text);
  const bootstrapDcs = '{"ttl":30}';
  const self = { managed: aManagedSelf({ bootstrapDcs }) };
  const paused = leadConfig({}, { pause: true });

  test('is put back by the leader as it last was, in pause too', () => {
    expect(published(managed('alpha', { self, keys: lost, lead: { data: { savedConfig: { text } } } }))).toEqual([
      text,
    ]);
    const inPause = managed('alpha', { self, keys: lost, lead: { data: { savedConfig: { text } } }, config: paused });
    expect(published(inPause)).toEqual([text]);
    expect(published(managed('beta', { self, keys: lost, lead: { data: { savedConfig: { text } } } }))).toEqual([]);
  });

  test('is left to the leader by the hint, because the copy of another member may be older', () => {
    const view = managed('beta', { self, keys: lost, view: { configText: text } });
    expect(configProblems(view)).toMatchObject([{ code: 'config_deleted', fix: hints.config_deleted.managed }]);
  });

  test('waits until it is known whether there is one on disk; only where there is none the file counts', () => {
    const started = (savedConfig: { text: null } | null, keys = lost, own = self): View =>
      withConfigInForce(
        managed('alpha', { self: own, keys, view: { config: null }, lead: { data: { savedConfig } } }),
        null,
      );
    expect(published(started(null))).toEqual([]);
    expect(published(started({ text: null }))).toEqual([bootstrapDcs]);
    expect(published(started({ text: null }, lost, { managed: aManagedSelf({ bootstrapDcs: null }) }))).toEqual(['{}']);
    const sync = aKey({ leader: 'alpha', standbys: ['beta'] });
    expect(published(started({ text: null }, { ...lost, sync }))).toEqual([]);
  });

  test('is not that of a new cluster', () => {
    const initialize = aKey('', { session: sessionOf('alpha') });
    const keys = managedKeys({ config: null, configText: null, initialize });
    const view = managed('alpha', { self, keys, lead: { data: { savedConfig: { text } } } });
    expect(published(view)).toEqual([bootstrapDcs]);
    // Nobody is told that there is a cluster before its configuration can be changed.
    expect(kindsOf(view)).not.toContain('finish_initialize');
    // Without one in the agent's file, too, there is one from the beginning: only then a missing one is known to be lost.
    const bare = { managed: aManagedSelf({ bootstrapDcs: null }) };
    expect(published(managed('alpha', { self: bare, keys }))).toEqual(['{}']);
    const both = managedKeys({ config: aKey(config), configText: text, initialize });
    expect(kindsOf(managed('alpha', { self, keys: both }))).toContain('finish_initialize');
  });

  test('counts for an agent that has read no other', () => {
    const notes = { term: null, isUnled: false, ledUnder: null, configText: text };
    const unread = managed('beta', { view: { config: null }, keys: managedKeys({ config: null }) });
    expect(after(unread, [{ kind: 'notes', notes, config }]).config).toBe(config);
    expect(after(managed('beta'), [{ kind: 'notes', notes, config }]).config).not.toBe(config);
  });
});

describe('L7: the term beside the data of a server that already runs', () => {
  const written = { member: 'beta', systemIdentifier, term };
  const noted = (view: View): View =>
    after(view, [
      { kind: 'notes', notes: { term: written, isUnled: false, ledUnder: null, configText: null }, config: null },
    ]);

  test('is what a standby is told by', () => {
    expect(noted(managed('beta')).memory.lead.data.writtenUnder).toEqual(written);
  });

  test('does not go over what this run knows better', () => {
    expect(noted(managed('alpha')).memory.lead.data.writtenUnder).toBeNull();
    const later = { ...written, term: 40 };
    expect(noted(managed('beta', { lead: { data: { writtenUnder: later } } })).memory.lead.data.writtenUnder).toEqual(
      later,
    );
  });
});
