import type { Writing } from '../../cluster/outlook.ts';
import { leaderName } from '../../domain/cluster.ts';
import { isLeftUnfenced } from '../../manage/view/unfenced.ts';
import { acceptanceOf } from '../../turn/failsafe-acceptance.ts';
import { configOf } from '../../turn/select.ts';
import { agreedTerm, leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';

/** Null = Consul answers. */
export function writingWithoutConsul(view: View): Writing | null {
  const { self, consul } = view;
  if (consul.contact.kind === 'good') return null;
  if (configOf(view)?.patroni != null) return 'patroni';
  if (self.ha !== 'manage' || isLeftUnfenced(view)) return 'free';
  if (consul.keys === null || leaderName(consul.keys) !== self.name)
    return acceptanceOf(view) === null ? 'primary' : 'agreement';
  if (agreedTerm(view) !== null) return 'agreement';
  return leadingTerm(view) === null ? 'over' : 'lease';
}
