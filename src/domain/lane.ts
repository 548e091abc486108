// What an action occupies while it runs. Actions of one lane never overlap, and different lanes run in parallel.

/** Writes to Consul. Several keys can share a lane, if the order of their writes matters. */
type ConsulLane =
  | 'consul:initialize'
  | 'consul:leader'
  | 'consul:lease'
  | 'consul:member'
  | 'consul:restore'
  | 'consul:service'
  | 'consul:status'
  | 'consul:turn';

type SlotLane = `slot:${string}`;

type HostLane =
  | 'archive'
  | 'checkpoint'
  | 'copy'
  | 'failsafe'
  | 'fence'
  | 'ledger'
  | 'line'
  | 'remote_slots'
  | 'server'
  | 'settings'
  | 'snapshot';

export type Lane = ConsulLane | SlotLane | HostLane;

export function slotLane(name: string): Lane {
  return `slot:${name}`;
}
