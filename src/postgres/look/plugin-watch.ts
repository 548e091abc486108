import type { Clock } from '../../base/clock.ts';
import type { Ask } from '../required-version.ts';
import { missingPlugins } from '../sql/missing-plugins.ts';

/** How soon the agent notices that a plugin's package was installed or removed. */
const lookAgainMs = 10_000;

/** Tells which of the plugins have no library on the server. Asks the server again after a while, or when a plugin is new. */
export function watchPlugins(
  ask: Ask,
  clock: Clock,
): (plugins: readonly string[], signal: AbortSignal) => Promise<readonly string[]> {
  let known: { readonly plugins: string; readonly atMs: number; readonly missing: readonly string[] } | null = null;
  return async (plugins, signal) => {
    const wanted = [...new Set(plugins)].sort();
    if (wanted.length === 0) return [];
    const key = wanted.join(' ');
    if (known?.plugins === key && clock.monotonicMs() - known.atMs < lookAgainMs) return known.missing;
    // If the agent's role may not look there, no plugin counts as missing.
    const missing = await ask(missingPlugins(wanted), signal).catch(() => []);
    known = { plugins: key, atMs: clock.monotonicMs(), missing };
    return missing;
  };
}
