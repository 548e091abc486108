// What a person or another tool does to servers that slotkeeper does not manage, and what either can see of them.

import { dueAtPromotion } from '../../../src/slots/view/positions.ts';
import { streamFrom } from '../ha-manager.ts';
import type { LeadMember, LeadWorld } from '../lead/lead-world.ts';
import { once } from '../lead/scene-moves.ts';

export function hasAgent({ agent }: LeadMember): boolean {
  return agent?.life.alive === true;
}

export function runsAsPrimary({ host }: LeadMember): boolean {
  return host.server.state === 'up' && host.server.role === 'primary' && !host.isClosing;
}

export function runsAsStandby({ host }: LeadMember): boolean {
  return host.server.state === 'up' && host.server.role === 'standby' && !host.isClosing;
}

/** Whether WAL arrives from that primary, directly or through another standby. */
export function streamsFrom({ cluster }: LeadWorld, standby: LeadMember, primary: LeadMember): boolean {
  const chain = [standby.host.server, ...cluster.above(standby.host.server)];
  return chain.length > 1 && chain.pop() === primary.host.server && chain.every(({ streaming }) => streaming);
}

export function hasDiverged({ host: { server } }: LeadMember, primary: LeadMember): boolean {
  return !primary.host.server.branch.contains(server.branch, server.received);
}

export function follow(standby: LeadMember, upstream: LeadMember): void {
  streamFrom(standby.host.server, upstream.host.server, true, 'postgres');
}

/** Replaces the data by a copy of the primary's, which has no slots, and starts the server. */
export function rebuild(member: LeadMember, primary: LeadMember): void {
  member.host.crash('stopped to be rebuilt');
  member.host.copyOf(primary.host);
  follow(member, primary);
  member.host.start(false);
}

/** A rewind, which changes nothing unless the server has diverged, and a start as a standby. */
export function rejoin(member: LeadMember, primary: LeadMember): void {
  member.host.crash('stopped to rejoin');
  if (hasDiverged(member, primary)) member.host.copyOf(primary.host);
  follow(member, primary);
  member.host.start(false);
}

/** A fast shutdown. Once the successor has all WAL, the server starts only as a standby. */
export function demote(world: LeadWorld, member: LeadMember, successor: LeadMember): void {
  const { host } = member;
  host.stopFast();
  once(
    world,
    () => host.isDown,
    () => {
      if (!hasDiverged(member, successor)) host.isMarked = true;
    },
    50,
  );
}

/** A promotion behind the write barrier, with the WAL skip that the member's agent, or else another, has computed. */
export function promote(world: LeadWorld, member: LeadMember): void {
  const { host } = member;
  const view = [member, ...world.members].find(hasAgent)?.agent?.turn?.view;
  const beyond = view === undefined ? null : dueAtPromotion(view);
  host.isClosed = true;
  host.promote();
  once(
    world,
    () => !host.isPromoting,
    () => {
      if (beyond !== null && runsAsPrimary(member)) host.server.passPosition(beyond);
      host.admit();
    },
    50,
  );
}
