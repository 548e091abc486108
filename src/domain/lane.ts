// What an action occupies while it runs. Actions of one lane never overlap, and different lanes run in parallel.

/** Writes to Consul. Several keys can share a lane, if the order of their writes matters. */
const consulLanes = [
  'consul:initialize',
  'consul:leader',
  'consul:lease',
  'consul:member',
  'consul:restore',
  'consul:service',
  'consul:status',
  'consul:turn',
] as const;

type ConsulLane = (typeof consulLanes)[number];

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

export function isConsulLane(lane: Lane): boolean {
  return consulLanes.some((each) => each === lane);
}
