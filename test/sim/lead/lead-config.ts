import type { Ha } from '../../../src/domain/ha.ts';
import type { Random } from '../random.ts';

/** The cluster configuration as far as leadership depends on it. */
export interface LeadScopeConfig {
  readonly ttl: number;
  readonly pause: boolean;
  readonly synchronousMode: 'off' | 'on' | 'strict';
  /** Has no effect while `synchronousMode` is off. */
  readonly quorumCommit: boolean;
  readonly synchronousNodeCount: number;
  readonly primaryStartTimeout: number;
  readonly promotionGuard: 'prefer' | 'require' | 'off';
  readonly checkTimeline: boolean;
  readonly withSlots: boolean;
  /** PostgreSQL 17 and later: the slot is one that PostgreSQL synchronises itself. */
  readonly failoverMark: boolean;
  readonly recreateLost: boolean;
  /** Whether an observing agent may restart a standby for a file copy; absent = the default. */
  readonly allowsRestart?: true;
  readonly failsafeMode: boolean;
  readonly failoverTimeout: number | null;
  /** The primary of another site, which this cluster follows with its slots; null = it has one of its own. */
  readonly otherSite: string | null;
}

/** Through which physical slot there. */
export const otherSiteSlot = 'west';

export function someConfig(random: Random): LeadScopeConfig {
  return {
    ttl: random.pick([20, 20, 30]),
    pause: false,
    synchronousMode: random.pick(['off', 'on', 'on', 'strict']),
    synchronousNodeCount: random.chance(0.2) ? 2 : 1,
    primaryStartTimeout: random.pick([0, 10, 300]),
    promotionGuard: random.pick(['prefer', 'prefer', 'off']),
    checkTimeline: random.chance(0.3),
    withSlots: random.chance(0.4),
    failoverMark: false,
    recreateLost: false,
    failsafeMode: random.chance(0.4),
    otherSite: null,
    quorumCommit: random.chance(0.4),
    failoverTimeout: random.chance(0.25) ? 5 : null,
  };
}

/** The value of the key `config`. */
export function configJson(config: LeadScopeConfig, ha: Ha = 'manage'): string {
  const marked = config.failoverMark ? { failover: true } : {};
  const slots = config.withSlots ? { orders: { type: 'logical', database: 'app', plugin: 'pgoutput', ...marked } } : {};
  const remote = { host: config.otherSite, port: 5432, primary_slot_name: otherSiteSlot, follow_slots: true };
  return JSON.stringify({
    ttl: config.ttl,
    loop_wait: 10,
    retry_timeout: 10,
    pause: config.pause,
    maximum_lag_on_failover: 1_048_576,
    primary_start_timeout: config.primaryStartTimeout,
    synchronous_mode: config.synchronousMode !== 'off' && (config.quorumCommit ? 'quorum' : true),
    synchronous_mode_strict: config.synchronousMode === 'strict',
    synchronous_node_count: config.synchronousNodeCount,
    check_timeline: config.checkTimeline,
    promotion_guard: config.promotionGuard,
    ...(config.failoverTimeout === null ? {} : { failover_timeout: config.failoverTimeout }),
    failsafe_mode: config.failsafeMode,
    slots: ha === 'beside' ? {} : slots,
    ...(config.otherSite === null ? {} : { standby_cluster: remote }),
    ...(ha === 'beside' ? { ignore_slots: [{ type: 'logical' }] } : {}),
    failover_slots: {
      recreate_lost: config.recreateLost,
      ...(config.allowsRestart ? { restart: 'allow' } : {}),
      ...(ha === 'beside' ? { slots } : {}),
    },
    postgresql: {
      use_pg_rewind: true,
      remove_data_directory_on_rewind_failure: true,
      remove_data_directory_on_diverged_timelines: true,
    },
  });
}
