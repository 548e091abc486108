// What is mutated, and which tests must notice.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The pure code behind each decision, relative to src/. */
export const subjects: Readonly<Record<string, readonly string[]>> = {
  ready: [
    'slots/view/chain.ts',
    'slots/view/decodable.ts',
    'slots/view/evidence.ts',
    'slots/view/incarnation.ts',
    'slots/view/last-drill.ts',
    'slots/view/protection.ts',
    'slots/view/reads.ts',
    'slots/view/verdict.ts',
  ],
  health: [
    'agent/plan/alarm.ts',
    'cluster/assessment.ts',
    'cluster/concerns.ts',
    'cluster/failover-concerns.ts',
    'cluster/losses.ts',
    'cluster/lost-slots.ts',
    'cluster/slot-outlook.ts',
    'cluster/slot-table.ts',
    'cluster/split.ts',
  ],
  drop: [
    'slots/plan/anchor.ts',
    'slots/plan/drop-unused.ts',
    'slots/plan/native-orphans.ts',
    'slots/plan/primary-drops.ts',
    'slots/plan/standby-cleanup.ts',
    'slots/plan/standby-slots.ts',
    'slots/view/copy-state.ts',
    'slots/view/drop-records.ts',
    'slots/view/last-copy.ts',
  ],
  skip: [
    'slots/plan/positions.ts',
    'slots/plan/window-gaps.ts',
    'slots/view/inherited-windows.ts',
    'slots/view/positions.ts',
    'slots/view/successors.ts',
  ],
  ranking: ['cluster/known-servers.ts', 'cluster/promotion-cost.ts', 'cluster/ranking.ts', 'cluster/slot-risk.ts'],
  election: [
    'cluster/candidates.ts',
    'cluster/election.ts',
    'cluster/quorum.ts',
    'manage/plan/acquire.ts',
    'manage/plan/fitness.ts',
    'manage/plan/more-data.ts',
    'manage/plan/quorum-votes.ts',
    'manage/plan/race.ts',
    'manage/view/former-leader.ts',
    'manage/view/no-record.ts',
  ],
  fence: [
    'manage/lifeline/decision.ts',
    'manage/plan/extended-lease.ts',
    'manage/plan/fence.ts',
    'manage/view/own-lease.ts',
    'manage/view/seen-lease.ts',
    'manage/view/unfenced.ts',
    'manage/view/write-guard.ts',
  ],
};

const folders = ['agent', 'cluster', 'commands', 'domain', 'manage', 'report', 'slots', 'turn'];

/** What needs the system or vitest's worker. */
const impure = /from 'node:|\bvi\.|Snapshot\(|\bawait\b/;

/** These take seconds, which every surviving mutant would cost. */
const slow = /(properties|writing-rate|many-slots)\.test\.ts$/;

/** The unit tests that only call pure code, relative to the root. */
export function pureTestFiles(): readonly string[] {
  return folders
    .map((folder) => join('test/unit', folder))
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => join(folder, path)))
    .filter((file) => file.endsWith('.test.ts') && !slow.test(file))
    .filter((file) => !impure.test(readFileSync(file, 'utf8')))
    .sort();
}
