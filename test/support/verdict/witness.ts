import pg from 'pg';
import { setTimeout as delay } from 'node:timers/promises';
import { parseLsn } from '../../../src/domain/lsn.ts';
import { tableSyncSlotPattern } from '../../../src/domain/slot.ts';
import { isTemplateName } from '../../../src/domain/template.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { isCiSelection } from '../extent.ts';
import type { WritableRun } from './evidence.ts';

/**
 * When a write counts as accepted. `local`: as soon as the server has committed it, which a server that is fenced cannot do.
 * `acknowledged`: when its client is told so, which in synchronous mode takes a standby that still follows.
 */
export type Acceptance = 'local' | 'acknowledged';

/** `passive` only asks whether the session is read-write. It writes no WAL, so an idle cluster stays idle. */
export type Probe = Acceptance | 'passive';

type Watched = Pick<PostgresServer, 'name'> & { connUrl(): string };

const passive = {
  everyMs: 100,
  reconnectMs: 500,
  query: `select current_setting('transaction_read_only') = 'off' as writable, pg_postmaster_start_time()::text as started`,
};
/** CI is limited by CPU time, and this polls every server. */
const writesEveryMs = isCiSelection ? 20 : 5;
const writing = {
  everyMs: writesEveryMs,
  reconnectMs: writesEveryMs,
  query: `select written is not null as writable, written::text, pg_postmaster_start_time()::text as started
            from (select case when not pg_is_in_recovery() then pg_logical_emit_message(true, 'witness', '') end) as s (written)`,
};

interface Answer {
  readonly writable: boolean;
  readonly written?: string | null;
  readonly started: string;
}

const slotsEveryMs = 1_000;
const slotsQuery = `select slot_name::text as name from pg_replication_slots s
  where slot_type = 'logical' and not temporary and confirmed_flush_lsn is not null
    and to_jsonb(s)->>'wal_status' is distinct from 'lost' and to_jsonb(s)->>'invalidation_reason' is null`;

/** Receives the logical slots of a writable server. */
export type SlotListener = (server: string, slots: readonly string[]) => void;

/**
 * Polls every server directly, without agents or Consul. A connection is kept for as long as it lives, because a server whose
 * postmaster hangs continues to serve its sessions.
 */
export class Witness {
  readonly probe: Probe;
  readonly #runs: (WritableRun & { lastRequestedAtMs: number })[] = [];
  readonly #stop = new AbortController();

  readonly #onSlots: SlotListener;

  constructor(servers: readonly Watched[], probe: Probe, onSlots: SlotListener) {
    this.#onSlots = onSlots;
    this.probe = probe;
    for (const server of servers) void this.#watch(server);
  }

  /** The runs that lasted beyond `sinceMs`, in the order in which they began. */
  runs(sinceMs: number): readonly WritableRun[] {
    return this.#runs.filter((run) => run.lastRequestedAtMs >= sinceMs).map((run) => ({ ...run }));
  }

  stop(): void {
    this.#stop.abort();
  }

  async #watch(server: Watched): Promise<void> {
    const { signal } = this.#stop;
    const { everyMs, reconnectMs, query } = this.probe === 'passive' ? passive : writing;
    // The start time of the postmaster whose run is still open.
    let open: string | null = null;
    let slotsReadAtMs = -Infinity;
    while (!signal.aborted) {
      const client = new pg.Client({
        connectionString: server.connUrl(),
        connectionTimeoutMillis: 1_000,
        application_name: 'witness',
        options: `-c synchronous_commit=${this.probe === 'acknowledged' ? 'on' : 'local'} -c log_statement=none`,
      });
      client.on('error', () => undefined);
      const hangUp = (): void => void client.end().catch(() => undefined);
      signal.addEventListener('abort', hangUp);
      try {
        await client.connect();
        for (;;) {
          const requestedAtMs = performance.now();
          // No timeout: the answer of a frozen server counts by the times of the request and the answer.
          const [row] = (await client.query<Answer>(query)).rows;
          const started: string | null = row?.writable === true ? row.started : null;
          const run = started === open ? this.#runs.findLast((each) => each.server === server.name) : undefined;
          open = started;
          if (started !== null && run !== undefined) run.lastRequestedAtMs = requestedAtMs;
          else if (started !== null)
            this.#runs.push({
              server: server.name,
              firstAnsweredAtMs: performance.now(),
              lastRequestedAtMs: requestedAtMs,
              firstWrite: parseLsn(row?.written ?? ''),
            });
          if (started !== null && (run === undefined || requestedAtMs - slotsReadAtMs >= slotsEveryMs)) {
            slotsReadAtMs = requestedAtMs;
            const { rows } = await client.query<{ name: string }>(slotsQuery);
            // Templates are slotkeeper's own, and a subscription drops the slots with which it copies tables.
            const names = rows.map(({ name }) => name);
            this.#onSlots(
              server.name,
              names.filter((name) => !isTemplateName(name) && !tableSyncSlotPattern.test(name)),
            );
          }
          await delay(everyMs, undefined, { signal });
        }
      } catch {
        // The server is down, or the witness was stopped.
      } finally {
        signal.removeEventListener('abort', hangUp);
        hangUp();
      }
      await delay(reconnectMs);
    }
  }
}
