import type { Turn } from '../../agent/plan/plan.ts';
import { printable } from '../../base/printable.ts';
import { leaderName } from '../../domain/cluster.ts';
import { freshLook } from '../../turn/select.ts';

/** What the service manager learns about the agent; `status` is one line for people. */
export interface ServiceManagerState {
  /** `starting`: nobody can ask this agent yet. Nothing comes after `stopping`. */
  readonly phase: 'starting' | 'ready' | 'reloading' | 'stopping';
  readonly status: string | null;
}

const phaseLines: Readonly<Record<ServiceManagerState['phase'], string | null>> = {
  starting: null,
  ready: 'READY=1',
  reloading: 'RELOADING=1',
  stopping: 'STOPPING=1',
};

/** The assignments that sd_notify(3) describes. */
export function notifyLines({ phase, status }: ServiceManagerState): readonly string[] {
  return [phaseLines[phase], status === null ? null : `STATUS=${status}`].filter((line) => line !== null);
}

/** What `systemctl status` shows about the agent: "standby in shop, node1 leads, 2 of 3 logical slots ready, 1 problem". */
export function statusOf({ view, plan }: Turn): string {
  const role = freshLook(view.local)?.role ?? 'server does not answer';
  const { keys, contact } = view.consul;
  const leader = keys === null ? null : leaderName(keys);
  const slots = [...plan.member.slots.values()].filter(({ type }) => type === 'logical');
  const ready = slots.filter(({ verdict }) => verdict.kind === 'ready').length;
  const { length: problems } = plan.problems;
  const parts = [
    `${role} in ${view.self.scope}`,
    ...(contact.kind === 'broken' ? ['Consul does not answer'] : []),
    ...(keys === null || leader === view.self.name ? [] : [leader === null ? 'no leader' : `${leader} is the leader`]),
    ...(role === 'standby' && slots.length > 0 ? [`${ready} of ${slots.length} logical slots ready`] : []),
    ...(problems === 0 ? [] : [`${problems} ${problems === 1 ? 'problem' : 'problems'}: slotkeeper doctor`]),
  ];
  return printable(parts.join(', '));
}
