import { lastComplaint } from '../../../postgres/control/last-complaint.ts';
import type { ManagedContext } from '../../../postgres/control/managed-context.ts';
import { withAgentsProtection } from '../../../postgres/control/oom-protection.ts';
import { type Postmaster, type ServerStart, startPostmaster } from '../../../postgres/control/postmaster.ts';
import { programFile } from '../../../postgres/control/program.ts';
import { savedStartEnvironment, startedByAgent } from '../conf/kept-environment.ts';

export type { Postmaster };

/** Starts a managed server. If it has a logging collector, `said` gives the reason for its exit from there. */
export async function launch(
  work: ManagedContext,
  options: readonly string[],
  logFile: string,
  signal: AbortSignal,
): Promise<Postmaster> {
  const { settings, place, user } = work;
  const start: ServerStart = {
    file: programFile(settings, 'postgres'),
    args: ['-D', place.directory.root, ...options],
    user,
    environment: startedByAgent,
    like: withAgentsProtection(await savedStartEnvironment(work)),
    logFile,
    logMode: 0o600,
  };
  const postmaster = await startPostmaster(start, settings.clock, signal);
  return { ...postmaster, said: async () => withComplaint(work, await postmaster.said()) };
}

async function withComplaint(work: ManagedContext, excerpt: string): Promise<string> {
  // Until the collector has started, its files are those of an earlier run.
  const isCollected = excerpt.includes('logging collector');
  const complaint = isCollected ? await lastComplaint(work, new AbortController().signal) : null;
  return complaint ?? excerpt;
}
