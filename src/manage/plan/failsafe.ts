import { equal } from '../../base/equal.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import type { FailsafeCall } from '../../domain/failsafe.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { wantedStatus } from '../../slots/plan/status.ts';
import { standbyClusterOf } from '../../slots/view/standby-cluster.ts';
import { silentAfterTtls } from '../../turn/failsafe-acceptance.ts';
import { servingServer } from '../../turn/health.ts';
import { act, hold, type Intent } from '../../turn/intent.ts';
import { configOf, freshLook, sessionId } from '../../turn/select.ts';
import { needsRewrite } from '../../turn/snapshot-restore.ts';
import { agreedTerm, leadingTerm, leasedTerm, leaseMs } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { failsafeOthers } from '../view/failsafe.ts';
import { isLeftUnfenced } from '../view/unfenced.ts';

const askEveryMs = 1_000;

/**
 * Keeps the key `failsafe`: the members that a leader must ask when Consul is down. The key is deleted while failsafe mode is
 * off.
 */
export function planFailsafeKey(view: View): readonly Intent[] {
  const session = sessionId(view.session);
  const key = view.consul.keys?.failsafe ?? null;
  // A deleted configuration changes nothing.
  if (session === null || view.config === null) return [];
  const members = view.config.lead.failsafeMode ? wantedMembers(view) : null;
  const isSaid = key?.value != null && !needsRewrite(view, 'failsafe');
  const isRight = members === null ? key === null : isSaid && equal(key.value, members);
  // A leader needs the key only once its server accepts writes. Until then, members that are not listed can't lead.
  const isEarly = members !== null && freshLook(view.local)?.role !== 'primary';
  if (isRight || isEarly) return [];
  return [act({ kind: 'publish_failsafe', session, members, index: key?.modifyIndex ?? 0 })];
}

/** Every member whose session is alive, and this one. */
function wantedMembers({ self, consul }: View): ReadonlyMap<string, string> {
  const others = [...(consul.keys?.members ?? [])].flatMap(([name, { session, value }]) =>
    session === null || value?.apiUrl == null ? [] : [[name, value.apiUrl] as const],
  );
  return new Map([...others, [self.name, self.apiUrl]]);
}

/**
 * Failsafe mode (L11): a leader that can't renew its session asks all other members every second whether it may go on. It stops
 * asking when Consul is back and the key is its own, or when its term ends.
 */
export function planFailsafe(view: View): readonly Intent[] {
  const ttlSeconds = ttlAtStake(view);
  const term = leadingTerm(view);
  if (term === null || ttlSeconds === null) return [];
  const members = failsafeOthers(view);
  if (members === null) return [hold('failsafe', { code: 'failsafe_without_us' })];
  const { failsafe, clockJump } = view.memory.lead;
  const { askedAtMs, objections } = failsafe;
  const held = [...objections].map(([name, why]) => hold(`failsafe of ${name}`, { code: 'told', as: null, text: why }));
  const isVoid = clockJump !== null && (askedAtMs ?? 0) < clockJump.atMs;
  if (askedAtMs !== null && view.nowMs - askedAtMs < askEveryMs && !isVoid) return held;
  return [...held, act({ kind: 'ask_failsafe', term, ttlSeconds, members, call: callOf(view, ttlSeconds) })];
}

/** The TTL of the session that is not being renewed while a primary here leads; null = there is nothing to ask. */
function ttlAtStake(view: View): number | null {
  const { session } = view;
  const config = configOf(view);
  if (config === null) return null;
  // A paused leader still fences until that is on record.
  if (!config.lead.failsafeMode || isLeftUnfenced(view) || standbyClusterOf(view) !== null) return null;
  if (servingServer(view.local)?.role !== 'primary') return null;
  if (session.kind === 'none') return view.memory.lead.failsafe.agreement?.ttlSeconds ?? null;
  const { ttlSeconds, renewedAtMs } = session;
  const isRenewed = view.nowMs - renewedAtMs < leaseMs(ttlSeconds) * silentAfterTtls;
  return isRenewed && leasedTerm(view) !== null ? null : ttlSeconds;
}

function callOf(view: View, ttlSeconds: number): FailsafeCall {
  const { name, connUrl, apiUrl } = view.self;
  const status = wantedStatus(view);
  const end = freshLook(view.local)?.currentLsn ?? null;
  const own = end === null ? [] : [[memberSlotIn(view.consul.keys, name), end] as const];
  return {
    leader: name,
    connUrl,
    apiUrl,
    slots: new Map([...(status?.slots ?? []), ...own]),
    incarnations: new Map([...(status?.extras?.logical ?? [])].map(([slot, { incarnation }]) => [slot, incarnation])),
    ceiling: status?.extras?.ceiling ?? null,
    bindsMs: leaseMs(ttlSeconds),
  };
}

/** Problems for operators while Consul is down. */
export function failsafeProblems(view: View): readonly Problem[] {
  if (ttlAtStake(view) === null || leadingTerm(view) === null) return [];
  const { objections } = view.memory.lead.failsafe;
  if (objections.size > 0) {
    const why = [...objections].map(([name, one]) => `${name} (${one})`).sort();
    const what = `Consul is unreachable, and this primary stops unless all members agree that it continues; not agreed: ${why.join(', ')}`;
    return [{ code: 'failsafe_refused', severity: 'error', what, fix: hints.failsafe_refused }];
  }
  if (agreedTerm(view) === null) return [];
  const names = [...(failsafeOthers(view)?.keys() ?? [])].sort();
  const whose = names.length === 0 ? 'as the only member' : `with the consent of ${names.join(', ')}`;
  const what = `Consul is unreachable; this primary continues in failsafe mode, ${whose}`;
  return [{ code: 'failsafe_active', severity: 'warning', what, fix: hints.failsafe_active }];
}
