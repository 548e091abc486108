import { majorOf } from '../../src/domain/version.ts';

/**
 * Whether `statement_timeout` stops an advance that waits for old transactions (FACTS: from 13.22, 14.19, 15.14, 16.10, 17.6 and
 * every 18). In other versions nothing stops it.
 */
export function advanceCanBeStopped(versionNum: number): boolean {
  const since: Readonly<Record<number, number>> = { 13: 22, 14: 19, 15: 14, 16: 10, 17: 6 };
  const major = majorOf(versionNum);
  if (major >= 18) return true;
  const minor = since[major];
  return minor !== undefined && versionNum % 10_000 >= minor;
}
