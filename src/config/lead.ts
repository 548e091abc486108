import { truthOf } from '../base/truth.ts';
import { type ConfigDocument, holdsAnything, namesSourceCluster } from '../domain/config-document.ts';
import type { LeadConfig, StandbyClusterConfig } from '../domain/config.ts';
import { defaultConfig } from '../domain/default-config.ts';
import { slotNamePattern } from '../domain/slot.ts';
import { serversInLists } from '../domain/url.ts';
import { clusterPostgres } from './cluster-postgresql.ts';
import {
  anything,
  bool,
  child,
  choice,
  described,
  integer,
  isAbsent,
  isMap,
  list,
  object,
  optional,
  ownValue,
  parsed,
  refuse,
  secret,
  setting,
  text,
  valueAt,
  wrong,
  type Field,
  type Place,
} from './field.ts';
import { clusterMethodNames } from './sections/replica-methods.ts';
import { recoveryParameters } from './server-parameters.ts';
import { looseInteger, tolerant, tolerantInteger, within } from './tolerance.ts';

const defaults = defaultConfig.lead;
const atLeast = (least: number, fallback: number): Field<number> =>
  tolerantInteger(least, Number.MAX_SAFE_INTEGER, fallback);
const mostSeconds = 10 * 365 * 24 * 60 * 60;
const seconds = integer(0, mostSeconds);
const flag = (fallback: boolean): Field<boolean> => optional(bool, fallback);

/** Seconds, or a time in PostgreSQL's units. */
const duration: Field<number> = parsed('seconds, or a time with a unit: ms, s, min, h, d', (raw) => {
  const [, number = '', unit = 's'] = /^\s*([0-9]{1,12}(?:\.[0-9]{1,6})?)\s*(ms|s|min|h|d)?\s*$/.exec(raw) ?? [];
  const factors: Readonly<Record<string, number>> = { ms: 0.001, s: 1, min: 60, h: 3_600, d: 86_400 };
  const read = Math.round(Number(number) * (factors[unit] ?? NaN));
  return number !== '' && read <= mostSeconds ? read : undefined;
});

const synchronousMode: Field<boolean | 'quorum'> = (value, place) =>
  typeof value === 'string' && value.toLowerCase() === 'quorum'
    ? 'quorum'
    : (truthOf(value) ?? refuse(place, 'value', value, 'true or false (also on/off, yes/no, 1/0), or quorum'));

/** An unquoted `off` in YAML may have been read as a truth value. */
const promotionGuard: Field<LeadConfig['promotionGuard']> = (value, place) =>
  value === false ? 'off' : choice('prefer', 'require', 'off')(value, place);

/** Patroni's own default for the section contains empty texts for values that are not set. */
const unlessEmpty = <T>(field: Field<T>): Field<T | null> =>
  described<T | null>((value, place) => (isAbsent(value) || value === '' ? null : field(value, place)), {
    ...field.about,
    fallback: null,
  });

/** Settings for the recovery of this cluster's leader, with PostgreSQL's names. */
const recoveryNames = ['restore_command', 'archive_cleanup_command', 'recovery_min_apply_delay'] as const;

const ofLeader = (name: string): Field<null> =>
  setting(`PostgreSQL's \`${name}\`, for this cluster's leader`, anything, {
    allowed: 'as in PostgreSQL',
    fallback: null,
  });

const port = integer(1, 65_535);

/** As a comma-separated list, which `standbyCluster` checks together with the hosts. */
const ports: Field<string> = described<string>((value, place) => {
  if (typeof value === 'string' && value.includes(',')) return value;
  const read = port(value, place);
  return read === wrong ? wrong : String(read);
}, port.about ?? {});

const standbyFields = object(
  {
    host: setting(
      'the remote primary that this standby cluster follows, or a comma-separated list of the servers that may be it',
      unlessEmpty(text('the host of the remote primary')),
    ),
    port: setting('the remote port, or a list with one for each host', unlessEmpty(ports)),
    primary_slot_name: setting(
      'the physical slot on the remote primary',
      unlessEmpty(text('the name of a physical slot', (it) => slotNamePattern.test(it))),
    ),
    follow_slots: setting(
      "keep copies of the remote primary's logical slots; requires `primary_slot_name`",
      optional(bool, false),
      { allowed: 'true or false' },
    ),
    create_replica_methods: setting(
      "how this cluster's leader is cloned from the remote primary",
      unlessEmpty(list(text('the name of a replica method'), 'a list of replica methods')),
    ),
    ...Object.fromEntries(recoveryNames.map((name) => [name, ofLeader(name)])),
  },
  'tell',
);

const serverList = 'hosts separated by commas, with one port for all or one for each';

/** Null = this is no standby cluster: by Patroni's rule it takes one of `host`, `port` and `restore_command`. */
const standbyCluster: Field<StandbyClusterConfig | null> = described((value, place) => {
  if (!holdsAnything(value)) return null;
  const read = standbyFields(value, place);
  const given = recoveryNames.map((name) => [name, isMap(value) ? ownValue(value, name) : null] as const);
  const recovery = recoveryParameters(Object.fromEntries(given.filter(([, it]) => it !== '')), place);
  if (read === wrong || recovery === wrong) return wrong;
  if (read.host === null && read.port === null && recovery['restore_command'] === undefined) return null;
  if (read.follow_slots) {
    const lacking = read.host === null && read.port === null ? 'host' : 'primary_slot_name';
    const allowed =
      lacking === 'host' ? 'the primary whose slots are followed' : 'the physical slot that protects them';
    if (read[lacking] === null)
      return refuse(child(place, lacking), 'missing', null, `${allowed} (follow_slots is on)`);
  }
  const servers = serversInLists(read.host ?? 'localhost', read.port ?? '5432');
  if (servers === undefined) return refuse(child(place, 'host'), 'value', read.host, serverList);
  const [first, ...alternatives] = servers;
  return {
    host: read.host === null ? null : first.host,
    port: read.port === null ? null : first.port,
    ...(alternatives.length === 0 ? {} : { alternatives }),
    primarySlotName: read.primary_slot_name,
    followSlots: read.follow_slots,
    recovery,
    createReplicaMethods: read.create_replica_methods ?? [],
  };
}, standbyFields.about ?? {});

const time = (fallback: number): Field<number | null> =>
  tolerant(optional(seconds, null), within(0, mostSeconds, fallback));

const nodeCount = optional(integer(1, 1_000), defaults.synchronousNodeCount);

/** Patroni chooses one standby even if it is asked for none. */
const synchronousNodeCount: Field<number> = described((value, place) => {
  const count = looseInteger(value);
  if (count === undefined || count >= 1) return nodeCount(value, place);
  const note = 'to commit without a standby, turn synchronous_mode off';
  place.report({ kind: 'adjusted', path: place.path, found: String(count), allowed: '1', note });
  return 1;
}, nodeCount.about ?? {});

const leadFields = object(
  {
    maximum_lag_on_failover: setting(
      'the maximum lag in bytes at which a standby may be promoted; does not apply to a synchronous standby',
      atLeast(0, defaults.maximumLagOnFailoverBytes),
    ),
    check_timeline: setting('promote only a standby that is on the newest timeline', flag(defaults.checkTimeline)),
    promotion_guard: setting(
      'a standby whose slots are not ready is promoted only if no better candidate appears soon; `require`: it is never promoted, unless a failed drill is the only reason; `off`: slots are ignored',
      optional(promotionGuard, defaults.promotionGuard),
      { allowed: 'one of prefer, require, off' },
    ),
    primary_start_timeout: setting(
      'seconds that a crashed or hung primary has to recover before a failover; a recovery that makes progress may take longer',
      time(defaults.primaryStartTimeout),
      {
        fallback: defaults.primaryStartTimeout,
      },
    ),
    master_start_timeout: setting('the older name of `primary_start_timeout`', time(defaults.primaryStartTimeout), {
      fallback: null,
    }),
    primary_stop_timeout: setting(
      'seconds that a primary may take to stop in synchronous mode; 0 = as long as its lease allows',
      time(defaults.primaryStopTimeout),
      { fallback: defaults.primaryStopTimeout },
    ),
    master_stop_timeout: setting('the older name of `primary_stop_timeout`', time(defaults.primaryStopTimeout), {
      fallback: null,
    }),
    failover_timeout: setting(
      "the intended seconds from the loss of the leader's host to a new primary; by default 14 at `ttl: 30`",
      optional(integer(5, 3_600), null),
    ),
    failsafe_mode: setting(
      'keep the leader running without Consul for as long as every other member agrees',
      flag(defaults.failsafeMode),
    ),
    synchronous_mode: setting(
      'no acknowledged commit is lost by a failover; with `quorum`, commits wait for the fastest standbys',
      optional(synchronousMode, defaults.synchronousMode),
      { allowed: 'true, false or quorum' },
    ),
    synchronous_mode_strict: setting(
      'no commit is acknowledged while there is no synchronous standby',
      flag(defaults.synchronousModeStrict),
    ),
    synchronous_node_count: setting('how many standbys must confirm each commit', synchronousNodeCount),
    maximum_lag_on_syncnode: setting(
      'the maximum lag in bytes of a synchronous standby; -1 = no limit',
      atLeast(-1, defaults.maximumLagOnSyncnodeBytes),
    ),
    member_slots_ttl: setting(
      'how long the slot of an absent member is kept',
      tolerant(optional(duration, defaults.memberSlotsTtl), within(0, mostSeconds, defaults.memberSlotsTtl)),
    ),
    max_timelines_history: setting('how many timeline switches the key `history` keeps; 0 = all', atLeast(0, 0)),
    // They may hold secrets (archive commands, options in pg_hba): no value of theirs is ever shown.
    postgresql: described(anything, secret(clusterPostgres([])).about ?? {}),
    standby_cluster: secret(standbyCluster),
  },
  'leave',
);

/** The part of the cluster configuration that counts only where slotkeeper leads. */
export const leadSettings: Field<LeadConfig> = described((document, place) => {
  const read = leadFields(document, place);
  const section = secret(clusterPostgres(clusterMethodNames(document)));
  const postgresql = section(valueAt(document, ['postgresql']), child(place, 'postgresql'));
  if (read === wrong || postgresql === wrong) return wrong;
  return {
    maximumLagOnFailoverBytes: read.maximum_lag_on_failover,
    primaryStartTimeout: read.primary_start_timeout ?? read.master_start_timeout ?? defaults.primaryStartTimeout,
    primaryStopTimeout: read.primary_stop_timeout ?? read.master_stop_timeout ?? defaults.primaryStopTimeout,
    ...(read.failover_timeout === null ? {} : { failoverTimeout: read.failover_timeout }),
    failsafeMode: read.failsafe_mode,
    checkTimeline: read.check_timeline,
    // A standby cluster accepts no commits that could be lost.
    synchronousMode: read.synchronous_mode !== false && read.standby_cluster === null,
    ...(read.synchronous_mode === 'quorum' && read.standby_cluster === null ? { quorumCommit: true } : {}),
    synchronousModeStrict: read.synchronous_mode_strict,
    synchronousNodeCount: read.synchronous_node_count,
    maximumLagOnSyncnodeBytes: read.maximum_lag_on_syncnode,
    memberSlotsTtl: read.member_slots_ttl,
    ...(read.max_timelines_history === 0 ? {} : { maxTimelinesHistory: read.max_timelines_history }),
    promotionGuard: read.promotion_guard,
    postgresql,
    standbyCluster: read.standby_cluster,
  };
}, leadFields.about ?? {});

/**
 * The settings for leading where slotkeeper does not lead. `/readiness` uses the maximum lag. Beside Patroni the synchronous mode
 * says whom Patroni would promote. An invalid value has its default, as it has there.
 */
export function observedLead(document: ConfigDocument, hasPatroni: boolean): LeadConfig {
  const unreported: Place = { path: [], secret: false, report: () => undefined };
  const read = (key: string): LeadConfig => {
    const lead = leadSettings({ [key]: ownValue(document, key) }, unreported);
    return lead === wrong ? defaults : lead;
  };
  const lead = { ...defaults, maximumLagOnFailoverBytes: read('maximum_lag_on_failover').maximumLagOnFailoverBytes };
  if (!hasPatroni || namesSourceCluster(document)) return lead;
  const { synchronousMode, quorumCommit } = read('synchronous_mode');
  const { synchronousModeStrict } = read('synchronous_mode_strict');
  return { ...lead, synchronousMode, synchronousModeStrict, ...(quorumCommit === undefined ? {} : { quorumCommit }) };
}
