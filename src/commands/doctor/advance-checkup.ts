import { currentStatus } from '../../cluster/members.ts';
import { advanceBytes, readBytesPerSecond } from '../../domain/advance-cost.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { sizeText } from '../../base/size.ts';
import { majorOf } from '../../domain/version.ts';
import { nativeSince } from '../../slots/view/method.ts';
import { publishedSlots } from '../../turn/select.ts';
import type { Finding } from './checkup.ts';

/** A round that reads less takes under 1% of a core, even if it runs every 15 s. */
const expensiveBytes = 128n * 1024n * 1024n;

/** What the advances of copies cost each standby, if that is much and PostgreSQL's own synchronization would cost less. */
export function advanceFindings(keys: ClusterKeys): readonly Finding[] {
  const status = currentStatus(keys);
  const versionNum = keys.members.get(leaderName(keys) ?? '')?.value?.extras?.serverVersionNum ?? null;
  if (status === null || versionNum === null || majorOf(versionNum) < nativeSince) return [];
  const advanced = publishedSlots(status).filter(({ report }) => !report.failover && report.invalidation === null);
  const bytes = advanced.reduce((sum, { report, position }) => sum + advanceBytes(report.restartLsn, position), 0n);
  // The synchronization reads the WAL once, too.
  if (advanced.length < 2 || bytes < expensiveBytes) return [];
  const seconds = (Number(bytes) / readBytesPerSecond).toFixed(1);
  const cost = `each round for the copies of ${advanced.length} slots reads ${sizeText(bytes)} of WAL on every standby, in about ${seconds} s of CPU time`;
  const remedy =
    'PostgreSQL reads it once for all slots that have the failover option (slots.<name>.failover, or failover_slots.method: native)';
  return [{ member: null, subject: 'advances', state: 'ok', found: `${cost}; ${remedy}`, fix: null }];
}
