import type { DecodedConfig } from '../domain/config.ts';
import type { Problem } from '../domain/problem.ts';
import { decodeDynamicConfig, type Reader } from './dynamic.ts';

/**
 * The errors for which a change of the cluster configuration is refused. An invalid slot entry that the text `before` already
 * has does not block changes to other settings.
 */
export function errorsOfChange(before: string | null, after: DecodedConfig, reader: Reader): readonly Problem[] {
  const errors = after.problems.filter(({ severity }) => severity === 'error');
  if (errors.length === 0 || after.config === null || before === null) return errors;
  const known = new Set(decodeDynamicConfig(before, reader).problems.map(({ what }) => what));
  return errors.filter(({ what }) => !known.has(what));
}
