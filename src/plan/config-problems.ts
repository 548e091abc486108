import type { Problem } from '../domain/problem.ts';
import { configOf } from '../view/select.ts';
import type { View } from '../view/view.ts';

const fix = 'correct it with `slotkeeper edit-config`';

/** Errors and warnings in the cluster configuration, and what they mean for this member. */
export function configProblems(view: View): readonly Problem[] {
  const key = view.consul.keys?.config ?? null;
  if (key?.problem == null) return [];
  if (key.value?.invalidSlots !== undefined) {
    const what = `the cluster configuration is in effect except for invalid slot entries; those slots are kept as they are: ${key.problem}`;
    return [{ code: 'config_invalid', subject: String(key.modifyIndex), severity: 'error', what, fix }];
  }
  if (key.value !== null) {
    const what = `the cluster configuration is in effect, but has warnings: ${key.problem}`;
    return [{ code: 'config_invalid', subject: String(key.modifyIndex), severity: 'warning', what, fix }];
  }
  const isUnknown = configOf(view) === null;
  const consequence = isUnknown ? 'no slot is changed until it is corrected' : 'the last valid values stay in effect';
  const what = `the cluster configuration is invalid; ${consequence}: ${key.problem}`;
  const invalid: Problem = { code: 'config_invalid', subject: String(key.modifyIndex), severity: 'error', what, fix };
  const isSavedCopyRead = view.self.ha === 'manage' && view.memory.lead.data.savedConfig !== null;
  return isUnknown && isSavedCopyRead ? [invalid, unknown] : [invalid];
}

const unknown: Problem = {
  code: 'config_unknown',
  severity: 'error',
  what: 'no valid cluster configuration is known, so this server is not reconfigured, started or promoted',
  fix,
};
