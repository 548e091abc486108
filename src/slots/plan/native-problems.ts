import { keyOf } from '../../domain/action.ts';
import type { Problem } from '../../domain/problem.ts';
import { sentenceOf } from '../../domain/reason.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { answeredFailure, followedSlots, freshLook, logicalSlots } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { nativeSince } from '../view/method.ts';
import { isCascade, missingNativeSettings, nativeOrphans, type NativeSetting } from '../view/native.ts';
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
            ? hints.native_setting.overridden(siteOf(view))
            : name === 'dbname in primary_conninfo'
              ? hints.native_setting.database(siteOf(view))
              : hints.native_setting.refused(siteOf(view), name),
      },
    ];
  });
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
        fix: kept.code === 'in_use' ? hints.native_orphan_in_use : hints.native_orphan(siteOf(view), slot.name),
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
    fix: hints.native_stuck(siteOf(view)),
  }));
}
