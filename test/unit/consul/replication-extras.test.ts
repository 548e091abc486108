import { describe, expect, test, vi } from 'vitest';
import { readReplicationExtras, replicationExtrasToJson } from '../../../src/consul/codec/replication.ts';

describe.each([
  ['silent_standbys', 'silentStandbys'],
  ['lagging_standbys', 'laggingStandbys'],
])('the member field %s', (field, property) => {
  const extras = { [property]: new Map([['beta', 2_097_152n]]) };

  test('stores the bytes of each standby', () => {
    const complain = vi.fn();
    const json = replicationExtrasToJson(extras);
    expect(json[field]).toEqual({ beta: 2_097_152 });
    expect(readReplicationExtras(json, complain)).toEqual(extras);
    expect(complain).not.toHaveBeenCalled();
  });

  test('reports an invalid entry, and keeps the others', () => {
    const complain = vi.fn();
    expect(readReplicationExtras({ [field]: { beta: 2_097_152, gamma: 'far' } }, complain)).toEqual(extras);
    expect(complain.mock.lastCall?.[0]).toBe(`slotkeeper.${field}.gamma`);
  });
});
