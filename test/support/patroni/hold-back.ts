import type { SandboxMember } from '../../sandbox/cluster.ts';
import { signalProcess } from '../../sandbox/system.ts';

/** Suspends the standby's WAL receiver. The returned function terminates it, so that the WAL sent meanwhile is discarded. */
export async function holdBack({ name, server }: SandboxMember): Promise<() => void> {
  const [receiver] = await server.query<{ pid: number }>('select pid from pg_stat_wal_receiver');
  if (receiver === undefined) throw new Error(`${name} has no WAL receiver`);
  signalProcess(receiver.pid, 'SIGSTOP');
  return () => {
    signalProcess(receiver.pid, 'SIGTERM');
    signalProcess(receiver.pid, 'SIGCONT');
  };
}
