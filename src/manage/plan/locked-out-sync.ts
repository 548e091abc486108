import { promiseUnder, standbysUnder } from '../../cluster/sync.ts';
import { restrictedTo, syncStateOf } from '../../domain/commit-rule.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import type { SyncState } from '../../domain/lead.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { answeringServer, lockedOutAfterMs, lockedOutMs } from '../../turn/health.ts';
import { configOf } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/**
 * The key `sync` of a leader that cannot query its server; null = no change. Standbys that Consul shows to be gone are removed.
 * None is added, because only a query shows that a standby has every commit.
 */
export function lockedOutSync(view: View, config: DynamicConfig): SyncState | null {
  if (!leadsLockedOut(view) || config.lead.synchronousModeStrict || view.consul.contact.kind !== 'good') return null;
  const { keys } = view.consul;
  const promise = promiseUnder(keys, view.self.name);
  const standbys = promise.names.filter((name) => {
    const key = keys?.members.get(name);
    return key !== undefined && key.value?.state !== 'stopped';
  });
  return standbys.length < promise.count ? syncStateOf(view.self.name, restrictedTo(promise, standbys)) : null;
}

/** Reports what a missing synchronous standby means for commits while the leader cannot replace it. */
export function lockedOutSyncProblems(view: View): readonly Problem[] {
  const lead = configOf(view)?.lead;
  if (view.self.ha !== 'manage' || lead?.synchronousMode !== true || !leadsLockedOut(view)) return [];
  const { keys } = view.consul;
  const listed = standbysUnder(keys, view.self.name);
  const missing = listed.filter((name) => keys?.members.get(name)?.value?.state !== 'running');
  if (listed.length > 0 && missing.length === 0) return [];
  const alone = lead.synchronousModeStrict
    ? 'commits may be waiting for one'
    : 'commits are acknowledged without one, and no standby may take over';
  const consequence = missing.length > 0 ? `commits may be waiting for ${missing.join(', ')}` : alone;
  return [
    {
      code: 'no_synchronous_standby',
      severity: 'warning',
      what: `the agent cannot choose a synchronous standby without a login: ${consequence}`,
      fix: hints.no_synchronous_standby.login,
    },
  ];
}

function leadsLockedOut(view: View): boolean {
  const isPrimary = answeringServer(view.local)?.role === 'primary';
  return isPrimary && leadingTerm(view) !== null && lockedOutMs(view) >= lockedOutAfterMs;
}
