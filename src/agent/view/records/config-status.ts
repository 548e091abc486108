import { equal } from '../../../base/equal.ts';
import { documentOf, isCurrentIn, isEmptied, isOnDefaults } from '../../../cluster/config.ts';
import { hasSlotKey, judgeSlotKeys, olderMembersIn } from '../../../cluster/slot-keys.ts';
import { type ClusterKeys, leaderName, removalsIn } from '../../../domain/cluster.ts';
import type { ConfigIssue, ConfigStatus, KeyVerdict } from '../../../domain/config-status.ts';
import { notRead } from '../../../domain/slot-key.ts';
import { isLostKey } from '../../../manage/view/lost-slot-keys.ts';
import { holdsLeader } from '../../../turn/select.ts';
import { isOutdated } from '../../../turn/snapshot-restore.ts';
import type { View } from '../../../turn/view.ts';

/** The verdicts on slot keys take at most this many characters, so that the key fits into a transaction. */
const mostCharacters = 200_000;

/** This agent's verdict on each key below `config/`. */
export function slotKeyVerdicts({ config, consul: { keys } }: View): ReadonlyMap<string, KeyVerdict> {
  if (keys === null || keys.slotKeys.size === 0) return new Map();
  return config?.parts?.verdicts ?? judgeSlotKeys(keys, { document: config, documentText: null }).verdicts;
}

/** This agent's verdict on the key `config`; null = it cannot tell yet. */
export function documentVerdict(view: View): KeyVerdict | null {
  const { keys } = view.consul;
  const isSavedCopyUnread = view.self.ha === 'manage' && view.memory.lead.data.savedConfig === null;
  if (keys === null) return null;
  if (keys.config === null) {
    if (view.config === null && isSavedCopyUnread) return null;
    return { state: isOnDefaults(view.config) ? 'never_written' : 'deleted', modifyIndex: 0, issues: [] };
  }
  const { modifyIndex, issues = [] } = keys.config;
  if (isOutdated(view, 'config')) return { state: 'rejected', modifyIndex, issues: [outdated] };
  if (isEmptied({ config: documentOf(view.config), configText: view.configText }, keys))
    return { state: 'rejected', modifyIndex, issues: [emptied] };
  const isApplied = isCurrentIn(keys, view.config) || view.configVersion === modifyIndex;
  const hasErrors = issues.some(({ severity }) => severity === 'error');
  return { state: !isApplied ? 'rejected' : hasErrors ? 'partial' : 'accepted', modifyIndex, issues };
}

const outdated: ConfigIssue = {
  severity: 'error',
  message:
    'a restore of Consul brought back this version; the newer one stays in effect until the key is written again',
};

const emptied: ConfigIssue = {
  severity: 'error',
  message: 'an empty object would reset settings that protect data; the leader restores the previous version',
};

/**
 * The value that this agent should write to `config_status` now; null = none. Agents may judge differently, for example in
 * different modes, so only the leader's agent overrules another verdict on the same versions.
 */
export function configStatusDue(view: View): ConfigStatus | null {
  const { keys } = view.consul;
  const document = documentVerdict(view);
  if (keys === null || document === null || keys.configStatus?.newer !== undefined) return null;
  if ([...keys.slotKeys.values()].some(isLostKey)) return null;
  const written = keys.configStatus?.value ?? null;
  // Commands would take this as leave to write the first version, which `bootstrap.dcs` is meant to be.
  if (document.state === 'never_written' && view.self.managed?.bootstrapDcs != null) return null;
  // An agent that has seen the key `config` knows better than any leader that it has existed.
  const isCorrection = written?.document.state === 'never_written' && document.state === 'deleted';
  const leader = leaderName(keys);
  const isLeadersDuty = leader !== null && keys.members.get(leader)?.value?.extras?.readsSlotKeys === true;
  if (isLeadersDuty && !holdsLeader(view) && !isCorrection && written !== null) return null;
  if (document.state === 'deleted' && view.configText === null && view.self.ha === 'manage' && !holdsLeader(view))
    return null;
  const slotKeys = fitting(new Map([...slotKeyVerdicts(view), ...nearMissVerdicts(keys)]));
  const wanted = { document, slotKeys, olderMembers: olderMembersIn(keys) };
  if (written === null || isCorrection) return wanted;
  const compared = holdsLeader(view) ? (status: ConfigStatus): unknown => status : inputsOf;
  return equal(compared(written), compared(wanted)) ? null : wanted;
}

/** Only an answer, not a problem: such a key may belong to another program. */
function nearMissVerdicts({ nearMisses }: ClusterKeys): readonly (readonly [string, KeyVerdict])[] {
  return [...(nearMisses ?? [])].map(([path, modifyIndex]) => [
    path,
    { state: 'rejected', modifyIndex, issues: [notRead] },
  ]);
}

/** Without the near misses: 0.3.0 does not list them, and two agents would overwrite each other forever. */
function inputsOf({ document, slotKeys, olderMembers }: ConfigStatus): unknown {
  const read = [...slotKeys].filter(([path]) => path.startsWith('config/'));
  const versions = new Map(read.map(([path, { modifyIndex }]) => [path, modifyIndex]));
  return [document.modifyIndex, versions, olderMembers];
}

/** The newest verdicts come first, because somebody may be waiting for them. */
function fitting(verdicts: ReadonlyMap<string, KeyVerdict>): ReadonlyMap<string, KeyVerdict> {
  const kept: (readonly [string, KeyVerdict])[] = [];
  let left = mostCharacters;
  for (const entry of [...verdicts].sort(([, a], [, b]) => b.modifyIndex - a.modifyIndex)) {
    left -= JSON.stringify(entry).length;
    if (left >= 0) kept.push(entry);
  }
  return new Map(kept.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Whether a slot key declares a slot again that was removed explicitly. Its next deletion must start a grace period. */
export function isRemovalRevoked(keys: ClusterKeys): boolean {
  return [...removalsIn(keys).keys()].some((name) => hasSlotKey(keys, name));
}
