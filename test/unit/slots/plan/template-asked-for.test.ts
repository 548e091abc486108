import { describe, expect, test } from 'vitest';
import type { FailoverSlotsConfig } from '../../../../src/domain/config.ts';
import type { ServerLook } from '../../../../src/domain/server.ts';
import type { View } from '../../../../src/turn/view.ts';
import { aConfig, actionsOf, after, done, holdOf, later } from '../../../support/situations.ts';
import {
  aKey,
  aLogicalSlot,
  aMember,
  aPhysicalSlot,
  aPrimaryLook,
  aView,
  nowMs,
  sessionOf,
  someKeys,
} from '../../../support/turns.ts';

const auto = (over: Partial<FailoverSlotsConfig>) => aConfig({ slots: new Map() }, over);

describe('the primary, for the templates of its standbys', () => {
  const asks = (over: Partial<ReturnType<typeof aMember>['extras']> = {}): View => {
    const member = aMember('beta');
    const key = aKey(
      { ...member, extras: { ...member.extras!, wantsSnapshot: true, ...over } },
      { modifyIndex: 41, session: sessionOf('beta') },
    );
    const usual = aView('alpha', { config: aConfig() });
    const look = aPrimaryLook({ versionNum: 160_014 });
    return {
      ...usual,
      consul: { ...usual.consul, keys: someKeys({ members: new Map(someKeys().members).set('beta', key) }) },
      local: {
        ...usual.local,
        look: { ...look, privileges: { ...look.privileges, logStandbySnapshot: true } },
      },
    };
  };
  const snapshot = { kind: 'log_standby_snapshot' } as const;

  test('logs the running transactions for whoever waits for them, not more often than is of use', () => {
    const view = asks();
    expect(actionsOf(view, snapshot.kind)).toEqual([snapshot]);
    expect(actionsOf(asks({ wantsSnapshot: false }), snapshot.kind)).toEqual([]);
    const look = view.local.look!;
    const logged = after(
      view,
      [{ kind: 'started', action: snapshot }, done(snapshot, null), { kind: 'look', startedAtMs: nowMs + 50, look }],
      20,
    );
    expect(actionsOf(logged, snapshot.kind)).toEqual([]);
    expect(actionsOf(later(logged, 200), snapshot.kind)).toEqual([snapshot]);
  });

  test('logs them less often for whoever waits for long: that is for something else as well', () => {
    const view = asks();
    const look = view.local.look!;
    const logged = (from: View): View =>
      after(from, [
        { kind: 'started', action: snapshot },
        done(snapshot, null),
        { kind: 'look', startedAtMs: from.nowMs + 250, look },
      ]);
    const sinceMs = (ms: number): View => logged(later(after(view, [{ kind: 'look', startedAtMs: nowMs, look }]), ms));
    expect(actionsOf(later(sinceMs(6_000), 600), snapshot.kind)).toEqual([]);
    expect(actionsOf(later(sinceMs(6_000), 1_000), snapshot.kind)).toEqual([snapshot]);
    expect(actionsOf(later(sinceMs(601_000), 4_000), snapshot.kind)).toEqual([]);
    expect(actionsOf(later(sinceMs(601_000), 5_000), snapshot.kind)).toEqual([snapshot]);
  });

  test('says how far templates may go: not past a slot that is being made', () => {
    const usual = aView('alpha', { config: aConfig() });
    const making = aLogicalSlot({ name: 'sales', confirmedFlushLsn: null, restartLsn: 0x4a00n, active: true });
    const publish = (slots: ServerLook['slots']) =>
      actionsOf(
        { ...usual, local: { ...usual.local, look: aPrimaryLook({ currentLsn: 0x9000n, slots }) } },
        'publish_status',
      )[0]?.status.extras?.templateLsn;
    expect(publish([aLogicalSlot({ confirmedFlushLsn: 0x3100n })])).toBe(0x9000n);
    expect(publish([aLogicalSlot({ confirmedFlushLsn: 0x3100n }), making])).toBe(0x4a00n);
  });

  test('makes a declared slot after the standbys have a template for it, but does not wait for long', () => {
    const view = (templates: ReadonlyMap<string, bigint>, slots = [aPhysicalSlot()]): View => {
      const asked = asks({ wantsSnapshot: false, templates });
      const look = { ...asked.local.look!, slots };
      return after({ ...asked, memory: { ...asked.memory, lastStatus: null } }, [
        { kind: 'look', startedAtMs: nowMs + 50, look },
      ]);
    };
    expect(holdOf(view(new Map()), 'slot orders')).toMatch(/waiting for beta to create the template/);
    expect(actionsOf(view(new Map([['shop', 1n]])), 'create_logical_slot')).toHaveLength(1);
    expect(actionsOf(later(view(new Map()), 3_100), 'create_logical_slot')).toHaveLength(1);
    // agents that are started together
    const stranger = [aPhysicalSlot(), aPhysicalSlot({ name: 'gamma' })];
    expect(holdOf(view(new Map([['shop', 1n]]), stranger), 'slot orders')).toMatch(/behind the slot gamma/);
  });

  test('follows every slot where that costs no restart, unless the filter says otherwise', () => {
    const followed = (versionNum: number, over: Partial<FailoverSlotsConfig> = {}) => {
      const usual = aView('alpha', { config: auto(over) });
      const look = aPrimaryLook({ versionNum, slots: [aLogicalSlot({ confirmedFlushLsn: 0x3100n })] });
      const [action] = actionsOf({ ...usual, local: { ...usual.local, look } }, 'publish_status');
      return [...(action?.status.extras?.logical.keys() ?? [])];
    };
    expect(followed(160_014)).toEqual(['orders']);
    expect(followed(150_018)).toEqual([]);
    expect(followed(160_014, { method: 'file_copy' })).toEqual([]);
    expect(followed(160_014, { synchronizeSlotNames: [] })).toEqual([]);
  });
});
