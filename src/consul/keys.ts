/** The full names of the keys of one scope. Consul's keys have no leading slash. */
export interface ScopeKeys {
  /** `<namespace>/<scope>/`: everything below it belongs to the scope. */
  readonly prefix: string;
  readonly initialize: string;
  readonly config: string;
  readonly configStatus: string;
  readonly leader: string;
  readonly status: string;
  readonly optimeLeader: string;
  readonly history: string;
  readonly slotHistory: string;
  readonly acknowledgedLoss: string;
  readonly roster: string;
  readonly leaderHistory: string;
  readonly restartTurn: string;
  readonly failover: string;
  readonly sync: string;
  readonly failsafe: string;
  readonly terms: string;
  readonly removals: string;
  readonly slotRequests: string;
  readonly lease: string;
  readonly beat: string;
  readonly upgradeProgress: string;
  readonly membersPrefix: string;
  /** Agents whose name is taken have no member key, and report that below this prefix. */
  readonly namesakesPrefix: string;
  /** Beside Patroni: where its own member keys are. */
  readonly patroniMembersPrefix?: string;
}

/** What a key below the prefix is for. Keys that slotkeeper does not read have no place. */
export type KeyPlace =
  | { readonly kind: 'member'; readonly name: string }
  /** `path`: the key's name below the scope. */
  | { readonly kind: 'slotKey'; readonly path: string }
  | {
      readonly kind:
        | 'initialize'
        | 'config'
        | 'configStatus'
        | 'leader'
        | 'status'
        | 'optimeLeader'
        | 'history'
        | 'slotHistory'
        | 'acknowledgedLoss'
        | 'roster'
        | 'leaderHistory'
        | 'restartTurn'
        | 'failover'
        | 'sync'
        | 'failsafe'
        | 'removals'
        | 'slotRequests'
        | 'lease'
        | 'beat'
        | 'upgradeProgress'
        | 'terms';
    };

/**
 * Where a scope's keys are: directly below it, as Patroni's, or below `<scope>/slotkeeper/` if a Patroni leads the
 * scope. In that case, only the cluster configuration and the key `sync` are Patroni's own keys, and slotkeeper writes
 * only the configuration.
 */
export type KeyLayout = 'own' | 'beside_patroni';

/**
 * The key names of a scope. `namespace` may be given as in patroni.yml (`/service/`): slashes around it do not count,
 * doubled ones become one, and an empty one puts the scope at the top.
 */
export function scopeKeys(namespace: string, scope: string, layout: KeyLayout = 'own'): ScopeKeys {
  const prefix = [...namespace.split('/'), ...scope.split('/')].filter((part) => part !== '').join('/') + '/';
  const home = layout === 'own' ? prefix : `${prefix}slotkeeper/`;
  return {
    prefix,
    initialize: `${home}initialize`,
    config: `${prefix}config`,
    // Not `config_status` beside `config`, where `consul kv delete -recurse …/config` would delete it too.
    configStatus: `${prefix}slotkeeper/config_status`,
    leader: `${home}leader`,
    status: `${home}status`,
    optimeLeader: `${home}optime/leader`,
    history: `${home}history`,
    slotHistory: `${home}slot_history`,
    acknowledgedLoss: `${prefix}slotkeeper/acknowledged_loss`,
    roster: `${home}roster`,
    leaderHistory: `${home}leader_history`,
    restartTurn: `${prefix}slotkeeper/restart_turn`,
    failover: `${home}failover`,
    sync: `${prefix}sync`,
    failsafe: `${home}failsafe`,
    terms: `${prefix}slotkeeper/terms`,
    removals: removalsKeyBeside(`${prefix}config`),
    slotRequests: `${prefix}slotkeeper/slot_requests`,
    lease: `${prefix}slotkeeper/lease`,
    beat: `${prefix}slotkeeper/beat`,
    upgradeProgress: `${prefix}slotkeeper/upgrade_progress`,
    membersPrefix: `${home}members/`,
    namesakesPrefix: `${prefix}slotkeeper/namesakes/`,
    ...(layout === 'own' ? {} : { patroniMembersPrefix: `${prefix}members/` }),
  };
}

/** The key of explicit slot removals that belongs to this key `config`. */
export function removalsKeyBeside(configKey: string): string {
  return `${configKey.slice(0, configKey.lastIndexOf('/'))}/slotkeeper/removals`;
}

/** The lock that `slotkeeper promote` holds while it runs; value = the member's name. Agents do not read it. */
export function promotionKey({ prefix }: ScopeKeys): string {
  return `${prefix}slotkeeper/promotion`;
}

export function memberKey(keys: ScopeKeys, member: string): string {
  return keys.membersPrefix + member;
}

/** It holds the agent's connection URL, and is deleted with the session. */
export function namesakeKey(keys: ScopeKeys, member: string, session: string): string {
  return `${keys.namesakesPrefix}${member}/${session}`;
}

/** Which of the scope's keys `path` is; null = none that slotkeeper reads. */
export function placeOf(keys: ScopeKeys, path: string): KeyPlace | null {
  switch (path) {
    case keys.initialize:
      return { kind: 'initialize' };
    case keys.config:
      return { kind: 'config' };
    case keys.configStatus:
      return { kind: 'configStatus' };
    case keys.leader:
      return { kind: 'leader' };
    case keys.status:
      return { kind: 'status' };
    case keys.optimeLeader:
      return { kind: 'optimeLeader' };
    case keys.history:
      return { kind: 'history' };
    case keys.slotHistory:
      return { kind: 'slotHistory' };
    case keys.acknowledgedLoss:
      return { kind: 'acknowledgedLoss' };
    case keys.roster:
      return { kind: 'roster' };
    case keys.leaderHistory:
      return { kind: 'leaderHistory' };
    case keys.restartTurn:
      return { kind: 'restartTurn' };
    case keys.failover:
      return { kind: 'failover' };
    case keys.sync:
      return { kind: 'sync' };
    case keys.failsafe:
      return { kind: 'failsafe' };
    case keys.removals:
      return { kind: 'removals' };
    case keys.slotRequests:
      return { kind: 'slotRequests' };
    case keys.lease:
      return { kind: 'lease' };
    case keys.beat:
      return { kind: 'beat' };
    case keys.upgradeProgress:
      return { kind: 'upgradeProgress' };
    case keys.terms:
      return { kind: 'terms' };
  }
  if (path.startsWith(`${keys.config}/`)) return { kind: 'slotKey', path: path.slice(keys.prefix.length) };
  if (!path.startsWith(keys.membersPrefix)) return null;
  const name = path.slice(keys.membersPrefix.length);
  // A member's name has no slash; a key that ends in one is a folder that Consul's web page makes.
  return name === '' || name.includes('/') ? null : { kind: 'member', name };
}
