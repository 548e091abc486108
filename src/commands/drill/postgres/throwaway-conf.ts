import { settingLine } from '../../../postgres/conf/conf-text.ts';
import type { DrilledServer } from './drill-facts.ts';

/** Only the name of the socket. Not the real port, so that nothing takes one server for the other. */
export const throwawayPort = 65_431;

/**
 * The only settings that the throw-away server gets from the real one: those that replay requires, and those that decide
 * whether a slot survives. It reads none of the real configuration files, so it has no upstream, archive, log file or
 * preloaded library.
 */
const inherited = [
  'max_connections',
  'max_worker_processes',
  'max_wal_senders',
  'max_prepared_transactions',
  'max_locks_per_transaction',
  'max_active_replication_origins',
  'track_commit_timestamp',
  'wal_level',
  'recovery_target_timeline',
  'wal_keep_size',
  'max_slot_wal_keep_size',
  'dynamic_library_path',
  'output_plugin_libraries',
];

const fixed: Readonly<Record<string, string>> = {
  cluster_name: 'slotkeeper-drill',
  port: String(throwawayPort),
  unix_socket_permissions: '0700',
  // From 16 on, a standby with a logical slot does not start otherwise.
  hot_standby: 'on',
  // Subscriptions would connect to their publishers, and consume their slots.
  max_logical_replication_workers: '0',
  max_parallel_workers: '0',
  autovacuum: 'off',
  // Even so, a worker would start for an old table.
  autovacuum_freeze_max_age: '2000000000',
  autovacuum_multixact_freeze_max_age: '2000000000',
  // Some records have no image of their page, which is all zeros in a hollow file.
  ignore_invalid_pages: 'on',
  shared_buffers: '32MB',
  huge_pages: 'off',
  // These files go with the folder.
  dynamic_shared_memory_type: 'mmap',
  fsync: 'off',
  full_page_writes: 'off',
  wal_init_zero: 'off',
  wal_recycle: 'off',
  checkpoint_timeout: '1d',
  max_wal_size: '1TB',
  lc_messages: 'C',
  // Includes the reasons for an exit, and leaves out errors, which may quote data.
  log_min_messages: 'log',
};

/** Settings that only some releases have. */
const whereKnown: Readonly<Record<string, string>> = {
  // The copy's tablespaces are plain folders.
  allow_in_place_tablespaces: 'on',
  event_triggers: 'off',
};

/** The drill's temporary copies of a slot. One may outlive its connection for a moment. */
const spareSlots = 4;

/** The whole `postgresql.conf` of the throw-away server. */
export function throwawayConf({ settings }: DrilledServer, socketFolder: string): string {
  const all = {
    ...Object.fromEntries(Object.entries(settings).filter(([name]) => inherited.includes(name))),
    ...Object.fromEntries(Object.entries(whereKnown).filter(([name]) => name in settings)),
    ...fixed,
    max_replication_slots: String(Number(settings['max_replication_slots']) + spareSlots),
    unix_socket_directories: `"${socketFolder.replaceAll('"', '""')}"`,
  };
  return Object.entries(all)
    .map(([name, value]) => `${settingLine(name, value)}\n`)
    .join('');
}
