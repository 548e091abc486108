import { sql, typed } from '../../base/command.ts';
import { keyOf } from '../../domain/action.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { answeredFailure, followedSlots, freshLook, logicalSlots } from '../../view/select.ts';
import { nativeSince } from '../../view/slots/method.ts';
import type { NativeSetting } from '../../view/slots/native.ts';
import { isCascade, missingNativeSettings, nativeOrphans } from '../../view/slots/native.ts';
import type { View } from '../../view/view.ts';
import { modeOf, setParameter } from '../advice.ts';
import { keptOrphanBecause } from './native-orphans.ts';
import { isOverruled, isSynchronisedHere, settingAction } from './native.ts';

const effectWithinMs = 2_000;

/** Problems that stop PostgreSQL's slot synchronisation here and that an operator can fix. */
export function nativeProblems(view: View): readonly Problem[] {
  const look = freshLook(view.local);
  if (look?.role !== 'standby' || majorOf(look.versionNum) < nativeSince || followedSlots(view) === null) return [];
  if (!isSynchronisedHere(view, look)) return stuckProblems(view, look);
  return [...settingProblems(view, look), ...orphanProblems(view, look)];
}

function settingProblems(view: View, look: ServerLook): readonly Problem[] {
  return missingNativeSettings(look).flatMap((name): readonly Problem[] => {
    // Other problems report these two settings.
    if (name === 'hot_standby_feedback' || name === 'primary_slot_name') return [];
    const failure = answeredFailure(view, keyOf(settingAction(view.self, look, name)));
    if (failure === null && !isWithoutEffect(view, name)) return [];
    return [
      {
        code: 'native_setting',
        subject: name,
        severity: 'error',
        what: `PostgreSQL's slot synchronization needs ${name}, which ${failure === null ? 'was set without effect' : `could not be set: ${failure.message}`}`,
        fix:
          failure === null
            ? 'start the server without the command-line option that overrides it'
            : name === 'dbname in primary_conninfo'
              ? databaseFix(view)
              : setParameter(view, name, 'on', 'reload'),
      },
    ];
  });
}

/** No command is given, because the rest of `primary_conninfo` must stay and may contain a password. */
function databaseFix(view: View): string {
  const mode = modeOf(view);
  if (mode === 'beside') return 'upgrade Patroni to a version that writes dbname into primary_conninfo';
  if (mode === 'manage') return 'run `slotkeeper reload`, which rewrites primary_conninfo';
  return 'add dbname=postgres to primary_conninfo, keeping its other options, then `SELECT pg_reload_conf();`';
}

/** A reload takes a moment, so the agent first waits for its effect. */
function isWithoutEffect(view: View, name: NativeSetting): boolean {
  const changedAtMs = view.memory.native.settings.get(name) ?? Infinity;
  return isOverruled(view, name) && view.nowMs - changedAtMs >= effectWithinMs;
}

function orphanProblems(view: View, look: ServerLook): readonly Problem[] {
  return nativeOrphans(view, look).flatMap((slot): readonly Problem[] => {
    const kept = keptOrphanBecause(view, slot);
    if (kept === null) return [];
    return [
      {
        code: kept.code === 'in_use' ? 'native_orphan_in_use' : 'native_orphan',
        subject: slot.name,
        severity: 'error',
        what: `the slot ${slot.name} blocks PostgreSQL's synchronization of all slots, which did not create it; ${sentenceOf(kept)}`,
        fix: `stop its consumer, then on this standby: ${typed(sql`SELECT pg_drop_replication_slot(${slot.name});`)}`,
      },
    ];
  });
}

function stuckProblems(view: View, look: ServerLook): readonly Problem[] {
  const stuck = isCascade(view) ? logicalSlots(look).filter((slot) => slot.synced) : [];
  return stuck.map(({ name }) => ({
    code: 'native_stuck',
    subject: name,
    severity: 'warning',
    what: `the slot ${name} retains WAL and catalog rows, and cannot be advanced or dropped; PostgreSQL synchronized it before this became a cascading standby`,
    fix: 'make this standby stream from the primary, or rebuild it',
  }));
}
