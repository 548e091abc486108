import { equal } from '../../base/equal.ts';
import { usesQuorum } from '../../cluster/quorum.ts';
import { promiseUnder } from '../../cluster/sync.ts';
import { type CommitRule, commitRule, implies, noRule, quorumSetting, restrictedTo } from '../../domain/commit-rule.ts';
import type { DynamicConfig } from '../../domain/config.ts';
import { namesToWaitFor } from '../../domain/synchronous.ts';
import { freshLook } from '../../turn/select.ts';
import { leadingTerm } from '../../turn/tenure.ts';
import type { View } from '../../turn/view.ts';
import { possiblePromises, provenRule } from '../view/quorum-proof.ts';
import { isReplacedStandby } from '../view/replaced-standbys.ts';
import { wantedStandbys, wantedVoters } from './sync-choice.ts';

/** Whether this file plans the key `sync` and the setting: with quorum commit, and until the key has no quorum after it. */
export function plansQuorum(view: View, config: DynamicConfig): boolean {
  return (
    usesQuorum(view.consul.keys, config) || possiblePromises(view).some(({ count, names }) => count < names.length)
  );
}

/**
 * What the key `sync` should promise next. Every change takes the same steps: the promise is weakened until both the old and the
 * new rule imply it, PostgreSQL gets the new rule, and the key promises that rule once it also holds for the earlier commits.
 */
export function nextPromise(view: View, config: DynamicConfig): CommitRule {
  if (view.memory.lead.quorum.isBreached) return noRule;
  const promise = promiseUnder(view.consul.keys, view.self.name);
  const target = targetRule(view, config);
  if (!implies(target, promise)) {
    const kept = restrictedTo(promise, target.names);
    const { count, names } = kept.count > 0 ? kept : commitRule(promise.count, [...promise.names, ...target.names]);
    return commitRule(Math.min(count, target.count), names);
  }
  return equal(provenRule(view), target) && equal(nextRule(view, config), target) ? target : promise;
}

/** `synchronous_standby_names` while `plansQuorum`. */
export function quorumNames(view: View, config: DynamicConfig): string {
  const rule = nextRule(view, config);
  if (rule.count === 0) return config.lead.synchronousModeStrict ? namesToWaitFor([]) : '';
  const isPlain = rule.count === rule.names.length && !usesQuorum(view.consul.keys, config);
  return isPlain ? namesToWaitFor(rule.names) : quorumSetting(rule);
}

/** The rule for PostgreSQL. It implies whatever the key may promise; waiting for all of those standbys always does. */
function nextRule(view: View, config: DynamicConfig): CommitRule {
  const promises = possiblePromises(view);
  const isSafe = (rule: CommitRule): boolean => promises.every((promise) => implies(rule, promise));
  const everyone = promises.flatMap(({ names }) => names);
  const target = targetRule(view, config);
  if (isSafe(target)) return target;
  return promises.find(isSafe) ?? commitRule(everyone.length, everyone);
}

function targetRule(view: View, config: DynamicConfig): CommitRule {
  const { synchronousMode, synchronousModeStrict, synchronousNodeCount } = config.lead;
  const { keys } = view.consul;
  const look = freshLook(view.local);
  const promise = promiseUnder(keys, view.self.name);
  if (!synchronousMode || look?.role !== 'primary' || leadingTerm(view) === null) return promise;
  const wanted = usesQuorum(keys, config)
    ? commitRule(synchronousNodeCount, wantedVoters(view, config, look))
    : commitRule(Infinity, wantedStandbys(view, config, look));
  if (wanted.count > 0 || !synchronousModeStrict) return wanted;
  // Commits wait for the last standbys, so these can still elect a leader when they return.
  const last = promise.names.filter(
    (name) => keys?.members.get(name)?.value?.tags.nosync !== true && !isReplacedStandby(view, name),
  );
  return commitRule(promise.count, last);
}
