import { sql } from '../../../base/command.ts';
import { listed } from '../../../base/listed.ts';
import { sizeText } from '../../../base/size.ts';
import type { Lsn } from '../../../domain/lsn.ts';
import { isTemplateName } from '../../../domain/template.ts';
import { majorOf, versionText } from '../../../domain/version.ts';
import { sparedBytes } from '../../../postgres/files/free-space.ts';
import type { ConsumerSlot, OldServer } from '../../../postgres/sql/upgrade-facts.ts';

/** The facts that decide whether an upgrade can begin. */
export interface UpgradeQuestion {
  readonly server: OldServer;
  readonly slots: readonly ConsumerSlot[];
  /** The end of WAL. */
  readonly end: Lsn;
  /** The requested version, and that of the programs in the folder. */
  readonly major: number;
  readonly foundMajor: number;
  /** Free space where the new data goes. */
  readonly freeBytes: number;
  /** Where its WAL goes. */
  readonly walFreeBytes: number;
  readonly isCopy: boolean;
  /** Why slots cannot be copied; null = they can. */
  readonly copyTrouble: string | null;
  /** The target of the link `pg_wal`, and the directory for the new cluster's WAL; null = in the data directory. */
  readonly walElsewhere: string | null;
  readonly walDir: string | null;
}

export interface Finding {
  readonly severity: 'error' | 'warning';
  readonly what: string;
  readonly fix: string;
}

/**
 * The supported versions. From the first one on, slots can be made with all their options, and pg_upgrade keeps the
 * locales. The last one is the newest that was tested.
 */
export const upgradeTargets: readonly number[] = [17, 18];
const oldestOriginal = 13;

/** A consumer that is further behind would keep writers waiting. */
const muchBytes = 64 * 2 ** 20;

/** What prevents the upgrade of a cluster, or the work of its consumers afterwards. */
export function findingsOf(question: UpgradeQuestion): readonly Finding[] {
  return [
    ...versionFindings(question),
    ...contentFindings(question),
    ...question.slots.flatMap((slot) => slotFindings(slot, question)),
  ];
}

function versionFindings({ server, major, foundMajor }: UpgradeQuestion): readonly Finding[] {
  const present = majorOf(server.versionNum);
  if (present >= major)
    return [
      error(
        `the server already runs PostgreSQL ${versionText(server.versionNum)}`,
        'specify a newer version with --to',
      ),
    ];
  if (!upgradeTargets.includes(major))
    return [
      error(
        `PostgreSQL ${major} is not a supported target (${listed(upgradeTargets.map(String))})`,
        'choose a supported version, or upgrade manually',
      ),
    ];
  if (present < oldestOriginal)
    return [
      error(
        `the server runs PostgreSQL ${present}`,
        `upgrade it manually; this command requires version ${oldestOriginal} or later`,
      ),
    ];
  if (foundMajor === major) return [];
  return [
    error(`the programs belong to PostgreSQL ${foundMajor}, not ${major}`, 'specify their directory with --bin-dir'),
  ];
}

function contentFindings(question: UpgradeQuestion): readonly Finding[] {
  const { server, freeBytes, walFreeBytes, isCopy, copyTrouble, walElsewhere, walDir } = question;
  const found: Finding[] = [];
  if (server.preparedTransactions > 0)
    found.push(
      error(`${server.preparedTransactions} prepared transactions are open`, 'COMMIT PREPARED or ROLLBACK PREPARED'),
    );
  if (server.tablespaces.length > 0)
    found.push(
      error(
        `the cluster has tablespaces (${listed(server.tablespaces)}), which standbys could not clone next to the old ones`,
        'move their contents to pg_default and drop them, or upgrade manually',
      ),
    );
  if (server.subscriptions > 0)
    found.push(
      error(
        `${server.subscriptions} subscriptions receive changes from other servers, and would lose their positions`,
        'upgrade manually, as the PostgreSQL manual describes for subscribers',
      ),
    );
  // Else the new server fills the disk with its first writes, and goes down. Shared blocks take no space, its writes do.
  if (!isCopy && freeBytes < sparedBytes)
    found.push(
      error(
        `the new server needs ${sizeText(sparedBytes)} of working space, and ${sizeText(freeBytes)} are free`,
        'free space on the file system of the old data; --clone works only within one file system',
      ),
    );
  if (isCopy && freeBytes < server.bytes * 1.05 + sparedBytes)
    found.push(
      error(
        `the copy needs ${sizeText(server.bytes)} and ${sizeText(sparedBytes)} of working space, and ${sizeText(freeBytes)} are free`,
        'choose a larger file system with --data-dir, or use --clone if the file system supports it',
      ),
    );
  if (walDir !== null && walFreeBytes < sparedBytes)
    found.push(
      error(
        `the new pg_wal needs ${sizeText(sparedBytes)}, and ${sizeText(walFreeBytes)} are free`,
        'choose a larger file system with --wal-dir',
      ),
    );
  if (copyTrouble !== null)
    found.push(
      error(
        `could not check the slots for undelivered changes: ${copyTrouble}`,
        'install the contrib modules for test_decoding, allow it in output_plugin_libraries, and keep one of max_replication_slots free',
      ),
    );
  if (walElsewhere !== null && walDir === null)
    found.push({
      severity: 'warning',
      what: `pg_wal is in ${walElsewhere}, but the new cluster's would be inside its data directory`,
      fix: 'specify an empty directory next to it with --wal-dir',
    });
  if (server.archivesWal)
    found.push({
      severity: 'warning',
      what: "WAL archiving is on; the new cluster starts at timeline 1 again, so standbys could restore the old cluster's files by mistake",
      fix: 'unless a tool such as pgBackRest keeps them apart, set a new path in archive_command and restore_command first',
    });
  return found;
}

function slotFindings(slot: ConsumerSlot, { end }: UpgradeQuestion): readonly Finding[] {
  const { name, isLost, isActive, confirmed } = slot;
  if (isTemplateName(name)) return [];
  const drop = `drop it: ${sql`SELECT pg_drop_replication_slot(${name})`.text}`;
  if (isLost || confirmed === null)
    return [error(`slot ${name} is lost`, `${drop}, and restart its consumer from a new snapshot`)];
  const behind = Number(end - confirmed);
  if (!isActive)
    return [
      {
        severity: 'warning',
        what: `slot ${name} has no consumer connected, and is ${sizeText(behind)} behind`,
        fix: `start its consumer; if it is no longer needed, ${drop}`,
      },
    ];
  if (behind <= muchBytes) return [];
  const what = `the consumer of slot ${name} is ${sizeText(behind)} behind; writes would be blocked until it catches up`;
  return [{ severity: 'warning', what, fix: 'wait until it has caught up' }];
}

function error(what: string, fix: string): Finding {
  return { severity: 'error', what, fix };
}
