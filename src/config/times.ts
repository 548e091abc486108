import { defaultConfig } from '../domain/default-config.ts';
import type { Field, Place } from './field.ts';
import { child, described, describeValue, isAbsent, ownValue, readInteger, refuse, setting, wrong } from './field.ts';

export interface Times {
  readonly ttl: number;
  readonly loopWait: number;
  readonly retryTimeout: number;
}

/** Consul keeps a session for a day at most, and doubles the requested TTL. */
const most = 2 * 24 * 60 * 60;
const leastLoopWait = 1;

/** Seconds; a value that is too small is raised, and reported as adjusted. */
function time(least: number, fallback: number): Field<number> {
  const allowed = `a whole number of seconds, ${least} to ${most}`;
  const read = (value: unknown, place: Place): number | typeof wrong => {
    if (isAbsent(value)) return fallback;
    // Unlike other integers, Patroni reads these as decimal even with a leading zero.
    const seconds = readInteger(typeof value === 'string' ? value.replace(/^\s*0+(?=\d)/, '') : value);
    if (seconds === undefined) return refuse(place, 'type', value, allowed);
    if (seconds > most) return refuse(place, 'value', value, allowed);
    const raised = Math.max(least, seconds);
    adjusted(place, seconds, raised, `it must be at least ${least}`);
    return raised;
  };
  return described(read, { allowed, fallback });
}

export const timeSettings = {
  ttl: setting(
    "how long an unresponsive leader keeps the leader key; the session's TTL is half of it (a third with `ha: manage`), clamped to what Consul allows",
    time(20, defaultConfig.ttl),
  ),
  loop_wait: setting(
    'how often the WAL position of the leader and the details of members are written to Consul',
    time(leastLoopWait, defaultConfig.loopWait),
  ),
  retry_timeout: setting(
    'for Patroni beside slotkeeper: `loop_wait` + 2 × `retry_timeout` must not exceed `ttl`',
    time(3, defaultConfig.retryTimeout),
  ),
};

/**
 * `ttl`, `loop_wait` and `retry_timeout`, in seconds. Like Patroni this raises what is too small and keeps
 * `loop_wait + 2 * retry_timeout <= ttl` by making `loop_wait` smaller first; each change is reported as adjusted.
 */
export function readTimes(document: Readonly<Record<string, unknown>>, place: Place): Times | typeof wrong {
  const read = (key: keyof typeof timeSettings): number | typeof wrong =>
    timeSettings[key](ownValue(document, key), child(place, key));
  const ttl = read('ttl');
  const loopWait = read('loop_wait');
  const retryTimeout = read('retry_timeout');
  if (ttl === wrong || loopWait === wrong || retryTimeout === wrong) return wrong;

  const fitting = {
    ttl,
    retryTimeout: Math.min(retryTimeout, Math.floor((ttl - leastLoopWait) / 2)),
    loopWait,
  };
  fitting.loopWait = Math.max(leastLoopWait, Math.min(loopWait, ttl - 2 * retryTimeout));
  const rule = `loop_wait + 2 * retry_timeout must not exceed ttl (${ttl})`;
  adjusted(child(place, 'retry_timeout'), retryTimeout, fitting.retryTimeout, rule);
  adjusted(child(place, 'loop_wait'), loopWait, fitting.loopWait, rule);
  return fitting;
}

function adjusted(place: Place, found: number, used: number, why: string): void {
  if (found === used) return;
  place.report({
    kind: 'adjusted',
    path: place.path,
    found: describeValue(found),
    allowed: String(used),
    note: why,
  });
}
