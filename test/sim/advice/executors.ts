// What each step of a hint does to the simulated world.

import { configIn } from '../../../src/cluster/config.ts';
import { impossibleBecause } from '../../../src/cluster/handover-refusal.ts';
import { promotionCost } from '../../../src/cluster/promotion-cost.ts';
import { objectionsTo } from '../../../src/commands/demote/successor.ts';
import { rosterWithout } from '../../../src/commands/members/forget-member.ts';
import { lossesUpTo } from '../../../src/commands/slots/acknowledge-loss.ts';
import { recreationOf } from '../../../src/commands/slots/recreate-slot.ts';
import { requestOperation } from '../../../src/commands/slots/slot-requests.ts';
import { encodeFailover } from '../../../src/consul/codec/lead.ts';
import { encodeRoster } from '../../../src/consul/codec/records.ts';
import { leaderName } from '../../../src/domain/cluster.ts';
import type { Step } from '../../../src/domain/hints/hint.ts';
import type { StepName } from '../../../src/domain/hints/steps.ts';
import type { FailoverRequest } from '../../../src/domain/lead.ts';
import type { LeadMember } from '../lead/lead-world.ts';
import { failoverRequestOf } from '../lead/operator.ts';
import { othersThan } from '../lead/scene-moves.ts';
import {
  demote,
  follow,
  hasAgent,
  hasDiverged,
  promote,
  rebuild,
  rejoin,
  runsAsPrimary,
  runsAsStandby,
  streamsFrom,
} from './by-hand.ts';
import { answerTo } from './sim-evidence.ts';
import type { Stage } from './stage.ts';

/** The step has changed nothing, and the operator sees why. */
export class Refusal extends Error {}

/** The step cannot be run on that host, so the operator takes the next one at once. */
export class Impossible extends Refusal {}

type Executor = (stage: Stage, step: Step) => void;

export const executors: Readonly<Partial<Record<StepName, Executor>>> = {
  startAgent: (stage, step) => {
    const member = hostOf(stage, step);
    if (hasAgent(member)) throw new Refusal('it is already running');
    stage.world.startAgent(member);
  },
  startPrimary: startServer,
  startStandby: startServer,
  stopPrimary: (stage, step) => {
    const { host } = hostOf(stage, step);
    if (host.isDown) throw new Refusal('it is not running');
    host.stopFast();
  },
  promote: (stage, step) => {
    const member = hostOf(stage, step);
    refusePromotion(stage, member);
    declineForBetterStandby(stage, member);
    stage.properties.chosen(member, 'agents and servers');
    promote(stage.world, member);
  },
  patroniFailover: (stage, step) => {
    const candidate = memberNamed(stage, wordAfter('--candidate', step));
    if (stage.patroni === null) throw new Refusal('there is no Patroni');
    refuseIf(stage.patroni.failOver(candidate));
    stage.properties.failedOver(candidate);
  },
  patroniSwitchover: (stage, step) => {
    const candidate = memberNamed(stage, wordAfter('--candidate', step));
    if (stage.patroni === null) throw new Refusal('there is no Patroni');
    if (!streamsFrom(stage.world, candidate, primaryOf(stage))) throw new Refusal('no good candidates have been found');
    refuseIf(stage.patroni.failOver(candidate));
  },
  startPatroni: (stage, step) => {
    const { host } = hostOf(stage, step);
    if (host.faults.startFails) throw new Impossible('Patroni runs, and the server does not start');
    throw new Refusal('it is already running');
  },
  failover: (stage, step) => {
    const candidate = memberNamed(stage, wordAfter('--candidate', step));
    request(stage, failoverRequestOf(step.command ?? ''));
    stage.properties.failedOver(candidate);
  },
  switchover: (stage, step) => {
    request(stage, { ...failoverRequestOf(step.command ?? ''), leader: leaderName(stage.keys()) });
  },
  allowRestart: ({ world }) => {
    world.writeConfig({ ...world.config, allowsRestart: true });
  },
  resume,
  resumeUnguarded: resume,
  reloadServer: (stage, step) => {
    answering(hostOf(stage, step)).host.reload();
  },
  createPhysicalSlot: (stage, step) => {
    const { server } = answering(primaryOf(stage)).host;
    if (server.slots.has(slotIn(step))) throw new Refusal('the slot already exists');
    server.addPhysicalSlot(slotIn(step), 'operator');
  },
  writeHeartbeat: (stage) => {
    const { server } = answering(primaryOf(stage)).host;
    server.end(server.begin(60n), 'commit', 40n);
  },
  demote: demoteByCommand,
  repoint: rejoinByCommand,
  rejoin: rejoinByCommand,
  rebuildStandby: (stage, step) => {
    const member = hostOf(stage, step);
    refuseRejoin(stage, member);
    replaceData(stage, member, rebuild);
  },
  patroniReinit: (stage, step) => {
    replaceData(stage, living(stage, memberNamed(stage, lastWordOf(step))), rebuild);
  },
  reinit: (stage, step) => {
    const member = living(stage, memberNamed(stage, lastWordOf(step)));
    if (!hasAgent(member)) throw new Refusal('its agent does not answer');
    stage.properties.replacing(member, primaryOf(stage, member));
    member.asked += 1;
    member.requests$.next({ id: member.asked, kind: 'reinitialize', force: false, fromLeader: false });
  },
  forgetMember: (stage, step) => {
    const roster = refusing(() => rosterWithout(stage.keys(), lastWordOf(step)));
    stage.world.putByHand(stage.names.roster, encodeRoster(roster));
  },
  recreateSlot,
  recreateUnknownSlot: recreateSlot,
  acknowledgeLoss: (stage, step) => {
    const id = lastWordOf(step);
    if (refusing(() => lossesUpTo(stage.keys(), id)).length > 0)
      stage.world.putByHand(stage.names.acknowledgedLoss, id);
  },
  dropOnStandby: (stage, step) => {
    const member = answering(hostOf(stage, step));
    if (runsAsStandby(member)) dropSlot(stage, member, slotIn(step));
  },
  dropOnPrimary: (stage, step) => {
    dropSlot(stage, answering(primaryOf(stage)), slotIn(step));
  },
};

/** The data directory decides on the role, whatever the step is called. */
function startServer(stage: Stage, step: Step): void {
  const member = hostOf(stage, step);
  if (!member.host.isDown) throw new Refusal('it is already running');
  if (member.host.faults.startFails) throw new Impossible('the server does not start');
  if (member.host.server.role === 'primary') stage.properties.chosen(member, 'agents');
  member.host.start(null);
}

/** `slotkeeper demote` with its own checks of the successor. */
function demoteByCommand(stage: Stage, step: Step): void {
  const { world } = stage;
  const member = hostOf(stage, step);
  const successor = memberNamed(stage, wordAfter('--candidate', step));
  if (world.ha !== 'observe') throw new Refusal('it is not available in this mode');
  if (!runsAsPrimary(answering(member))) throw new Refusal('it is a standby');
  if (othersThan(world, member).some(runsAsPrimary)) throw new Refusal('another server is running as a primary');
  const look = member.agent?.turn?.view.local.look;
  if (look == null || !hasAgent(member)) throw new Refusal('its agent has not published the slots');
  refuseIf(objectionsTo(successor.name, stage.keys(), member.name, look)[0] ?? null);
  demote(world, member, successor);
}

/** `slotkeeper rejoin`, with a yes to its question. A running standby is only repointed, unless it has diverged. */
function rejoinByCommand(stage: Stage, step: Step): void {
  const member = hostOf(stage, step);
  refuseRejoin(stage, member);
  const primary = primaryOf(stage, member);
  if (runsAsStandby(member) && !hasDiverged(member, primary)) follow(member, primary);
  else replaceData(stage, member, rejoin);
}

function refuseRejoin(stage: Stage, member: LeadMember): void {
  const { world } = stage;
  if (world.ha !== 'observe') throw new Refusal('it is not available in this mode');
  if (runsAsPrimary(member)) throw new Refusal('it is running as a primary');
  if (othersThan(world, member).filter(runsAsPrimary).length > 1) throw new Refusal('there are several primaries');
  const primary = answering(primaryOf(stage, member));
  if (world.cluster.areApart(member.host.server, primary.host.server))
    throw new Refusal(`could not connect to ${primary.name}`);
  if (primary.host.server.branch.timeline < (stage.keys().status?.value?.extras?.timeline ?? 0))
    throw new Refusal(`${primary.name} is a former primary`);
}

function recreateSlot(stage: Stage, step: Step): void {
  const keys = stage.keys();
  const slot = wordAfter('recreate-slot', step) ?? '';
  const database = wordAfter('--database', step) ?? null;
  const plugin = wordAfter('--plugin', step) ?? null;
  const recreation = refusing(() => recreationOf(keys, { slot, database, plugin }));
  stage.properties.givingUp(slot);
  const operation = requestOperation({ names: stage.names, keys }, { recreate: new Map([[slot, recreation]]) });
  stage.world.consul.state.transact(null, [operation]);
}

function resume({ world }: Stage): void {
  world.writeConfig({ ...world.config, pause: false });
}

/** What `slotkeeper promote` refuses without a terminal. A server that sends WAL also answers here. */
function refusePromotion(stage: Stage, member: LeadMember): void {
  const { world } = stage;
  if (world.ha !== 'observe') throw new Refusal('it is not available in this mode');
  if (!runsAsStandby(answering(member))) throw new Refusal('it is already a primary');
  if (world.members.some(({ host }) => host.isPromoting)) throw new Refusal('another promotion is in progress');
  for (const other of othersThan(world, member)) {
    const { server, faults, isDown } = other.host;
    if (isDown || world.cluster.areApart(server, member.host.server)) continue;
    if (server.role === 'primary') throw new Refusal(`${other.name} is still running as a primary`);
    const answersWithError = faults.refusesLogins || server.state === 'starting';
    if (answersWithError && !hasAgent(other)) throw new Refusal(`${other.name} runs, and may be a primary`);
  }
}

/** At a terminal, `promote` asks the other servers, whose keys may be outdated, and names a better standby before it asks. */
function declineForBetterStandby(stage: Stage, member: LeadMember): void {
  const { world } = stage;
  const look = member.agent?.turn?.view.local.look;
  if (look == null) return;
  const answers = othersThan(world, member).map(
    ({ name, host }) => [name, answerTo(world.cluster, member.host, host)] as const,
  );
  const { better } = promotionCost(stage.keys(), member.name, look, new Map(answers));
  if (better?.state === 'running') throw new Refusal(`${better.name} is the better choice`);
}

function request(stage: Stage, wanted: FailoverRequest): void {
  if (stage.world.ha !== 'manage') throw new Refusal('it is not available in this mode');
  const keys = stage.keys();
  refuseIf(impossibleBecause(wanted, keys, configIn(keys)));
  stage.world.putByHand(stage.names.failover, encodeFailover(wanted));
}

function replaceData(stage: Stage, member: LeadMember, replace: typeof rejoin): void {
  const primary = primaryOf(stage, member);
  if (member.host.faults.startFails) throw new Impossible('the server does not start');
  if (stage.world.cluster.areApart(member.host.server, primary.host.server))
    throw new Refusal(`could not connect to ${primary.name}`);
  stage.properties.replacing(member, primary);
  replace(member, primary);
}

function dropSlot(stage: Stage, member: LeadMember, slot: string): void {
  const { slots } = member.host.server;
  if (slots.get(slot)?.active !== false) throw new Refusal('the slot is absent or in use');
  stage.properties.dropping(member, slot);
  slots.delete(slot);
}

/** The leader that `status` shows, or else the server that runs as a primary. */
function primaryOf(stage: Stage, ...except: readonly LeadMember[]): LeadMember {
  const primaries = othersThan(stage.world, ...except).filter(runsAsPrimary);
  const primary = primaries.find(({ name }) => name === leaderName(stage.keys())) ?? primaries[0];
  if (primary === undefined) throw new Impossible('no primary answers');
  return primary;
}

function hostOf(stage: Stage, { member }: Step): LeadMember {
  return living(stage, memberNamed(stage, member));
}

function living({ dead }: Stage, member: LeadMember): LeadMember {
  if (dead.has(member)) throw new Impossible('its host is down');
  return member;
}

function answering(member: LeadMember): LeadMember {
  const { server, faults } = member.host;
  if (server.state !== 'up' || faults.refusesLogins) throw new Refusal('the login fails');
  return member;
}

function memberNamed({ world }: Stage, name: string | null | undefined): LeadMember {
  const member = world.members.find((each) => each.name === name);
  if (member === undefined) throw new Impossible('it names no member');
  return member;
}

function wordAfter(option: string, { command }: Step): string | undefined {
  return command?.split(`${option} `)[1]?.split(' ')[0];
}

function lastWordOf({ command }: Step): string {
  return command?.split(' ').at(-1) ?? '';
}

function slotIn({ command }: Step): string {
  return /'(\w+)'/.exec(command ?? '')?.[1] ?? '';
}

function refuseIf(why: string | null): void {
  if (why !== null) throw new Refusal(why);
}

/** A command's own check, which throws its refusal. */
function refusing<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    throw new Refusal(error instanceof Error ? error.message : String(error));
  }
}
