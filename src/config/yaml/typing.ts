/** Whether an unquoted value at this path gets its YAML type. Otherwise it keeps its spelling, and its setting interprets it. */
export type Typing = (path: readonly string[]) => boolean;

/** Settings that hold names or keywords. A database may be called `no`. */
const names: ReadonlySet<string> = new Set([
  ...['name', 'database', 'plugin', 'primary_slot_name', 'promotion_guard'],
  ...['synchronize_slot_names', 'standby_slot_names', 'template_databases'],
]);

/** The cluster configuration is stored as JSON, where Patroni would take the string "off" for true. */
export const clusterTyping: Typing = (path) =>
  // The path of `--set path+=value` includes the operator.
  !names.has(path.findLast((key) => !/^\d+$/.test(key))?.replace(/\s*[+-]$/, '') ?? '');

const numbers: ReadonlySet<string> = new Set([
  ...['consul.port', 'postgresql.pg_ctl_timeout', 'postgresql.connection_limit', 'watchdog.safety_margin'],
  ...['log.file_size', 'log.file_num', 'log.mode', 'log.max_queue_size'],
]);

/** In an agent's file, types matter for numbers, and for the values that are passed on to Consul or PostgreSQL. */
export const fileTyping: Typing = ([section = '', key = '', ...rest]) => {
  if (section === 'bootstrap') return key === 'dcs' && clusterTyping(rest);
  if (section === 'tags') return key !== 'replicatefrom';
  if (numbers.has(`${section}.${key}`)) return true;
  return section === 'postgresql' && /^(?:parameters(?:_|$)|recovery_conf$)/.test(key);
};
