import type { Fault, Probe } from '../../../src/domain/health.ts';
import type { ManagedServer } from '../../../src/postgres/managed-port.ts';
import type { ServerMonitor } from '../../../src/postgres/monitor-port.ts';
import { ServerError } from '../../../src/postgres/port.ts';
import { sqlstate } from '../../../src/postgres/connection/sqlstate.ts';
import type { Host } from './host.ts';

/** What an agent sees of its server without a login. */
export function simMonitor(host: Host): ServerMonitor {
  return {
    probe: ({ trouble }) => {
      const probe = probeOf(host);
      const hasComeUp = trouble === 'not_running' && probe.processes === 'server';
      return Promise.resolve({ trouble: hasComeUp ? 'starting' : trouble, probe });
    },
    vitals: () => Promise.resolve({ fault: faultOf(host), isIdle: host.defect === 'deadlocked' }),
  };
}

/** Throws what a statement of the agent would get. On stalled storage, reading still works. */
export function requireLogin({ faults, defect }: Host): void {
  if (defect === 'hung' || defect === 'deadlocked') throw new ServerError('no answer', 'timeout', null);
  if (defect === 'storage_failed') throw new ServerError('could not open file', 'refused', '58030');
  if (faults.refusesLogins)
    throw new ServerError('password authentication failed', 'refused', sqlstate.invalidPassword);
}

/** On a defective host only an immediate stop works. Everything else that matters to a leader fails or never returns. */
export function withDefects(managed: ManagedServer, host: Host): ManagedServer {
  const ifSound = <T>(work: () => Promise<T>): Promise<T> => {
    if (host.defect === null) return work();
    if (host.defect === 'storage_failed') return Promise.reject(new ServerError('I/O error', 'other', null));
    return new Promise<T>(() => undefined);
  };
  return {
    ...managed,
    inspect: (signal) => ifSound(() => managed.inspect(signal)),
    checkpoint: (signal) => ifSound(() => managed.checkpoint(signal)),
    stop: (mode, ...rest) => {
      const stop = (): Promise<void> => managed.stop(mode, ...rest);
      if (mode === 'immediate') return stop();
      // A fast stop waits for the postmaster's end, which the lifeline may bring about.
      const isHung = host.defect === 'hung' || host.defect === 'deadlocked';
      return isHung ? new Promise<void>((resolve) => host.onCured.push(resolve)).then(stop) : ifSound(stop);
    },
  };
}

function probeOf(host: Host): Probe {
  const { server, systemIdentifier, defect } = host;
  if (host.isDown || host.isPrivate)
    return { processes: host.isDown ? 'none' : 'private', accepts: false, identity: null };
  const identity = {
    role: server.role,
    systemIdentifier,
    dataId: server.dataId,
    timeline: server.branch.timeline,
    startedAtWallMs: server.starts,
  };
  return {
    processes: 'server',
    accepts: server.state === 'up' && !host.isClosing && defect !== 'hung' && defect !== 'deadlocked',
    identity: defect === 'storage_failed' ? null : identity,
  };
}

function faultOf({ defect }: Host): Fault | null {
  return defect === null || defect === 'deadlocked' ? null : { kind: defect, detail: defect };
}
