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
      const answer = answerTo(cluster, host, cluster.hosts.get(address.host));
      return after(answer.kind === 'none' ? silenceMs : answerMs, answer);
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

export function answerTo(cluster: LeadWorld['cluster'], asker: Host, other: Host | undefined): ServerAnswer {
  if (other === undefined || other.isDown || cluster.areApart(asker.server, other.server)) return { kind: 'none' };
  const { server, faults, isClosing, systemIdentifier } = other;
  if (server.state !== 'up' || isClosing || faults.refusesLogins) return { kind: 'error' };
  if (server.role === 'primary') return { kind: 'primary', systemIdentifier };
  return { kind: 'standby', systemIdentifier, position: server.received };
}
