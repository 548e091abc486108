import type { DecodedConfig } from '../domain/config.ts';
import type { Problem } from '../domain/problem.ts';
import { decodeDynamicConfig, onlyForLeading, type Reader } from './dynamic.ts';

/**
 * The errors for which a change of the cluster configuration is refused. An invalid slot entry that the text `before` already
 * has does not block changes to other settings. Nor does an invalid value or a stray key that agents tolerate, but no change may add one.
 */
export function errorsOfChange(before: string | null, after: DecodedConfig, reader: Reader): readonly Problem[] {
  const errors = after.problems.filter((problem) => problem.severity === 'error' || isTolerated(problem));
  const isJudgedAlone = errors.length === 0 || after.config === null || before === null;
  const known = new Set(isJudgedAlone ? [] : decodeDynamicConfig(before, reader).problems.map(({ what }) => what));
  return errors
    .filter(({ what }) => !known.has(what))
    .map((problem) => ({ ...problem, severity: 'error', what: problem.what.replace(/; used instead: .*$/, '') }));
}

const mistakeCodes: readonly string[] = ['config_type', 'config_value', 'config_missing', 'config_unknown_key'];

/** A reader that does not know whether the agents lead only warns of errors in the settings for leading. */
function isTolerated({ code, what }: Problem): boolean {
  return mistakeCodes.includes(code) && !what.endsWith(onlyForLeading);
}
