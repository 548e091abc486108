import { coversLogical, type DynamicConfig } from '../domain/config.ts';

/**
 * Patroni's cluster configuration, for an agent that only manages logical slots. Physical slots belong to Patroni. An
 * `ignore_slots` that covers all logical slots is meant for Patroni, which drops slots on standbys that it does not
 * know. `ownSlots`: the names in `failover_slots.slots`, which Patroni does not read. Its servers are restarted only if
 * somebody has allowed it.
 */
export function slotsBesidePatroni(config: DynamicConfig, ownSlots: ReadonlySet<string>): DynamicConfig {
  const logical = new Map([...config.slots].filter(([, slot]) => slot.type === 'logical'));
  const others = config.ignoreSlots.filter((matcher) => !coversLogical(matcher));
  return {
    ...config,
    slots: logical,
    ignoreSlots: [...others, { type: 'physical' }],
    failoverSlots: { ...config.failoverSlots, restart: config.failoverSlots.restart ?? 'never' },
    patroni: {
      dropsCopies: others.length === config.ignoreSlots.length,
      copies: [...logical.keys()].filter((name) => !ownSlots.has(name)),
    },
  };
}
