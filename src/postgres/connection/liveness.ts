type Options = Readonly<Record<string, string>>;

/** How long a server may be silent before a connection is given up. It outlasts the outages that a leader survives. */
export const silenceMs = 30_000;
/** An older libpq rejects `tcp_user_timeout`. */
const userTimeoutSince = 12;

/** For every libpq connection between members. Keepalive probes detect a silent host only while nothing is being sent. */
export const livenessOptions: Options = {
  connect_timeout: '10',
  keepalives_idle: '10',
  keepalives_interval: '5',
  keepalives_count: '4',
};

/** Covers unacknowledged data, and the connection attempts of a WAL receiver, which ignores `connect_timeout`. */
export function sendTimeout(major: number): Options {
  return major >= userTimeoutSince ? { tcp_user_timeout: String(silenceMs) } : {};
}

/** For a consumer, which must notice a silent host to find the next primary. */
export function consumerTimeouts(major: number): Options {
  return {
    connect_timeout: '3',
    ...(major >= userTimeoutSince ? { tcp_user_timeout: '5000' } : {}),
    keepalives_idle: '2',
    keepalives_interval: '1',
  };
}
