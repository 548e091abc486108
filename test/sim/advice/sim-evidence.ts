import type { ServerAnswer } from '../../../src/domain/server-evidence.ts';
import type { EvidencePort } from '../../../src/postgres/monitor-port.ts';
import type { Host } from '../lead/host.ts';
import type { LeadMember, LeadWorld } from '../lead/lead-world.ts';

const answerMs = 20;
/** How long the real port waits for a silent host. */
const silenceMs = 1_000;

/** What the present run of this member's agent can learn about the other servers, and about its own stopped data. */
export function simEvidence({ time, cluster }: LeadWorld, { host, process }: LeadMember): EvidencePort {
  const after = <T>(delayMs: number, value: T): Promise<T> =>
    new Promise((resolve) => {
      time.in(delayMs, () => {
        if (process?.alive === true) resolve(value);
      });
    });
  return {
    askServer: (address) => {
      const other = cluster.hosts.get(address.host);
      if (other === undefined || other.isDown || cluster.areApart(host.server, other.server))
        return after(silenceMs, { kind: 'none' });
      return after(answerMs, answerOf(other));
    },
    stoppedData: () => {
      const { server, systemIdentifier, directory } = host;
      if (directory === 'empty')
        return after(answerMs, { role: null, systemIdentifier: null, timeline: null, end: null });
      const role = host.isMarked ? 'standby' : server.role;
      if (directory !== 'cluster') return after(answerMs, { role, systemIdentifier, timeline: null, end: null });
      const { timeline } = server.branch.at(server.received);
      return after(answerMs, { role, systemIdentifier, timeline, end: server.received });
    },
  };
}

function answerOf({ server, faults, isClosing, systemIdentifier }: Host): ServerAnswer {
  if (server.state !== 'up' || isClosing || faults.refusesLogins) return { kind: 'error' };
  if (server.role === 'primary') return { kind: 'primary', systemIdentifier };
  return { kind: 'standby', systemIdentifier, position: server.received };
}
