import { isCurrentIn, isEmptied, isOnDefaults } from '../../cluster/config.ts';
import { ongoingFailures } from '../../slots/plan/may-start.ts';
import { act, type Intent } from '../../turn/intent.ts';
import { refusalOf } from '../../turn/refusal.ts';
import { freshLook, isPaused } from '../../turn/select.ts';
import { needsRewrite } from '../../turn/snapshot-restore.ts';
import type { View } from '../../turn/view.ts';
import { savedTextOf, splitSavedText } from '../view/lost-slot-keys.ts';
import { scopeToNote } from '../view/takeover.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';
import { isInitializing } from './upstream.ts';

/** Every member saves the last valid cluster configuration next to its data. */
export function planSavedConfig(view: View): readonly Intent[] {
  const text = view.running.has('server') ? null : unsavedConfig(view);
  return text === null ? [] : [act({ kind: 'save_config', text })];
}

/**
 * `pause` for the member key, which `pause --wait` and `resume --wait` read. A change is in effect at once, but is published only
 * after the attempt to save it. Otherwise it would be undone if the agents stopped and Consul lost its keys. A leader
 * also waits until it has stopped fencing, so that Consul may be stopped as soon as the command returns.
 */
export function acknowledgedPause(view: View): boolean {
  const inForce = isPaused(view);
  const published = view.consul.keys?.members.get(view.self.name)?.value?.pause === true;
  if (inForce === published || view.self.ha !== 'manage') return inForce;
  const isSaving = unsavedConfig(view) !== null && !ongoingFailures(view).has('save_config');
  const isFencing = inForce && !isLeftUnfenced(view);
  return isSaving || isFencing ? published : inForce;
}

/** The text to save; null = it is saved, or cannot be saved on this member now. */
function unsavedConfig(view: View): string | null {
  const { savedConfig } = view.memory.lead.data;
  if (freshLook(view.local) === null || refusalOf(view) !== null) return null;
  const text = configToSave(view);
  return savedConfig === null || savedConfig.text === text ? null : text;
}

/** The configuration in force, as it is saved; null = it is not known. */
export function configToSave(view: View): string | null {
  const { keys } = view.consul;
  const document = view.configText ?? (isCurrentIn(keys, view.config) ? (keys?.configText ?? null) : null);
  // Before the keys are read, the saved slot keys are all that is known of them.
  return document === null || view.savedSlotKeys !== undefined ? null : savedTextOf(document, keys);
}

/**
 * Every member records next to its data in which scope it is led. Under another scope nobody may lead with it without an
 * operator's request.
 */
export function planScopeRecord(view: View): readonly Intent[] {
  const scope = refusalOf(view) === null && !view.running.has('server') ? scopeToNote(view) : null;
  return scope === null ? [] : [act({ kind: 'record_scope', scope })];
}

/**
 * The configuration that a leader writes if Consul has none; null = nothing to write, or not known yet. A new cluster gets the
 * bootstrap configuration of the agent's file. An existing cluster had one that Consul has lost, so the saved one comes first.
 */
export function missingConfig(view: View): string | null {
  // After a restore of Consul, changes from after the snapshot still count.
  if (needsRewrite(view, 'config')) return view.consul.keys?.configText ?? null;
  if (view.consul.keys?.config !== null && !isEmptied(view, view.consul.keys)) return null;
  const { savedConfig } = view.memory.lead.data;
  const given = view.self.managed?.bootstrapDcs ?? null;
  // A cluster with a leader always has a configuration, so that a missing one is recognised as lost.
  if (isInitializing(view)) return given ?? '{}';
  // The copy on disk may be older, or may not be written yet.
  if (view.configText !== null) return view.configText;
  if (savedConfig === null || savedConfig.text !== null) return splitSavedText(savedConfig?.text ?? null).text;
  // The agent's file does not say what a deleted configuration contained, such as `pause` or `synchronous_mode`.
  return isOnDefaults(view.config) ? (given ?? '{}') : null;
}
