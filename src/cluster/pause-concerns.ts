import type { ClusterKeys } from '../domain/cluster.ts';
import { step } from '../domain/hints/steps.ts';
import { type Concern, ofCluster } from './concern.ts';
import { isPausedIn } from './config.ts';
import { isBesidePatroni } from './patroni-election.ts';

/** A paused Patroni promotes no standby. With `ha: manage` the outlook reports the pause. */
export function pauseConcerns(keys: ClusterKeys): readonly Concern[] {
  if (!isBesidePatroni(keys) || !isPausedIn(keys)) return [];
  const found = 'Patroni is paused: automatic failover is off';
  return [{ ...ofCluster('pause', 'warning', found, step.resume(null)), code: 'paused' }];
}
