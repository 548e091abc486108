import { listed } from '../../base/listed.ts';
import { printable } from '../../base/printable.ts';
import { invalidSlotsIn, isCurrentIn } from '../../cluster/config.ts';
import { hasSlotKey, olderMembersIn } from '../../cluster/slot-keys.ts';
import { issueText } from '../../domain/config-status.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { isTemplateName } from '../../domain/template.ts';
import { mayPublish } from '../../slots/plan/leader-key.ts';
import { isMade } from '../../slots/plan/retiring-slots.ts';
import { isKeptUndeclared } from '../../slots/view/retirement.ts';
import { freshLook, isTransient } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { documentVerdict, slotKeyVerdicts } from '../view/records/config-status.ts';

const mostKeysListed = 20;

/** Errors and warnings in the cluster configuration, and what they mean for this member. */
export function configProblems(view: View): readonly Problem[] {
  const ofDocument = documentProblems(view);
  const isSavedCopyRead = view.self.ha === 'manage' && view.memory.lead.data.savedConfig !== null;
  const isUnknown = view.config === null && isSavedCopyRead && ofDocument.length > 0;
  return [...ofDocument, ...(isUnknown ? [unknown] : []), ...slotKeyProblems(view)];
}

function documentProblems(view: View): readonly Problem[] {
  const { keys } = view.consul;
  const key = keys?.config ?? null;
  if (key === null) return documentVerdict(view)?.state === 'deleted' ? [deleted(view)] : lostDeclarations(view);
  if (key.problem === null || (key.isHarmless === true && isCurrentIn(keys, view.config))) return [];
  const invalid = (severity: Problem['severity'], state: string): readonly Problem[] => {
    const what = `the cluster configuration ${state}: ${key.problem ?? ''}`;
    return [{ code: 'config_invalid', subject: String(key.modifyIndex), severity, what, fix: hints.config_invalid }];
  };
  if (invalidSlotsIn(keys).size > 0)
    return invalid('error', 'is in effect except for invalid slot entries; those slots are kept as they are');
  if (isCurrentIn(keys, view.config)) return invalid('warning', 'is in effect, but has warnings');
  return invalid('error', `is invalid; ${consequenceFor(view)}`);
}

function consequenceFor({ config }: View): string {
  return config === null ? 'no slot is changed until it is corrected' : 'the last valid values stay in effect';
}

function deleted(view: View): Problem {
  const isRestored = view.self.ha === 'manage' && view.config !== null;
  const consequence =
    view.config === null
      ? 'its values are unknown here, so no slot is created or dropped, and new slots are not protected'
      : `its last valid values stay in effect${isRestored ? '' : ', but only while this agent remembers them'}`;
  return {
    code: 'config_deleted',
    severity: view.config === null ? 'error' : 'warning',
    what: `the key config was deleted from Consul; ${consequence}`,
    fix: hints.config_deleted[isRestored ? 'managed' : 'key'],
  };
}

/**
 * If all keys were deleted while no agent ran, only the ledger shows that slots had been declared. The defaults stay in force,
 * because an unknown configuration would protect fewer slots.
 */
function lostDeclarations(view: View): readonly Problem[] {
  const { config } = view;
  const { keys } = view.consul;
  const look = freshLook(view.local);
  if (config === null || keys === null || look?.role !== 'primary' || !mayPublish(view)) return [];
  const names = look.slots
    .filter((slot) => isMade(view, slot) && !isTemplateName(slot.name) && !isTransient(slot))
    .map(({ name }) => name)
    .filter((name) => !hasSlotKey(keys, name) && isKeptUndeclared(view, config, name));
  if (names.length === 0) return [];
  return [
    {
      code: 'config_deleted',
      severity: 'warning',
      what: `Consul has lost the declarations of slots that slotkeeper created (${listed(names, 'and', 5)}), and possibly the rest of the configuration; the defaults apply, and of these slots only the logical ones stay protected`,
      fix: hints.config_deleted.declarations,
    },
  ];
}

const unknown: Problem = {
  code: 'config_unknown',
  severity: 'error',
  what: 'no valid cluster configuration is known, so this server is not reconfigured, started or promoted',
  fix: hints.config_unknown,
};

function slotKeyProblems(view: View): readonly Problem[] {
  const { keys } = view.consul;
  if (keys === null || keys.slotKeys.size === 0) return [];
  const verdicts = [...slotKeyVerdicts(view)];
  const problems = verdicts
    .filter(([, { state, issues }]) => state !== 'pending' && issues.length > 0)
    .sort(([, a], [, b]) => Number(b.state === 'rejected') - Number(a.state === 'rejected'))
    .slice(0, mostKeysListed)
    .map(([path, { state, issues }]): Problem => {
      const isRejected = state === 'rejected';
      const outcome = isRejected ? 'is rejected, and changes no slot' : 'is in effect, but has warnings';
      return {
        code: 'slot_key_invalid',
        subject: printable(path),
        severity: isRejected ? 'error' : 'warning',
        what: `the key ${printable(path)} ${outcome}: ${issues.map(issueText).join('; ')}`,
        fix: hints.slot_key_invalid,
      };
    });
  const older = olderMembersIn(keys);
  if (older.length === 0) return problems;
  const pending = verdicts.filter(([, { state }]) => state === 'pending').map(([path]) => printable(path));
  const consequence =
    pending.length === 0
      ? 'as the leader, such a member would treat these slots as undeclared'
      : `until then, this has no effect: ${listed(pending, 'and', 5)}`;
  const unsupported: Problem = {
    code: 'slot_keys_unsupported',
    severity: 'warning',
    what: `the keys below config/slots/ need a newer agent on ${listed(older.map(printable), 'and', 5)}; ${consequence}`,
    fix: hints.slot_keys_unsupported(siteOf(view), older[0] ?? ''),
  };
  return [...problems, unsupported];
}
