import type { WitnessPort } from '../../../src/postgres/managed-port.ts';
import { ServerError } from '../../../src/postgres/port.ts';
import { toLiving } from '../virtual-clock.ts';
import type { Host } from './host.ts';
import type { ManagedDeps } from './sim-managed.ts';

const tripMs = 20;
const retransmitMs = 1_000;

/** Vouchers take the path between two servers. A command that meets a partition is delivered when that ends, as TCP does. */
export function simWitness({
  time,
  random,
  cluster,
  host,
  process,
}: Omit<ManagedDeps, 'newSystemIdentifier'>): WitnessPort {
  const trip = (): Promise<void> =>
    new Promise((resolve) => time.in(tripMs * random.next(), () => toLiving(process, resolve)));
  const answers = ({ server, isSuspended, isClosing, defect }: Host): boolean =>
    server.state === 'up' && !isSuspended && !isClosing && defect === null;
  const reaches = (other: Host): boolean => answers(other) && !cluster.areApart(host.server, other.server);
  const unanswered = (): ServerError => new ServerError('no answer', 'timeout', null);
  return {
    async vouch({ host: name, signature, holdMs }, bind) {
      await trip();
      const leader = cluster.hosts.get(name);
      if (leader === undefined || !reaches(leader)) throw unanswered();
      const id = `${host.name} ${time.nowMs()}`;
      const connection = { signature, epoch: leader.epoch, hasVouched: false };
      leader.witnesses.set(id, connection);
      await trip();
      const isBound = reaches(leader) && bind();
      const deliver = (): void => {
        if (leader.epoch === connection.epoch && !reaches(leader)) {
          time.in(retransmitMs, deliver, false);
          return;
        }
        connection.hasVouched = isBound;
        time.in(holdMs, () => leader.witnesses.delete(id), false);
      };
      time.in(tripMs * random.next(), deliver, false);
    },
    async primaryAt({ host: name }) {
      await new Promise<void>((resolve) => time.in(tripMs, () => toLiving(process, resolve)));
      const former = cluster.hosts.get(name);
      if (former === undefined || cluster.areApart(host.server, former.server)) throw unanswered();
      if (former.server.state === 'down') throw new ServerError('connection refused', 'not_running', null);
      if (!answers(former)) throw unanswered();
      return former.server.role === 'primary' ? former.systemIdentifier : null;
    },
    async connections() {
      if (!answers(host) || host.faults.refusesLogins) throw unanswered();
      const found = [...host.witnesses].flatMap(([id, { signature, epoch, hasVouched }]) =>
        epoch === host.epoch ? [{ id, signature, hasVouched }] : [],
      );
      await trip();
      return found;
    },
  };
}
