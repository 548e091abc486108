// What goes wrong. The world repairs only what no step can: a network, a disk, a login, a host.

import type { LeadMember } from '../lead/lead-world.ts';
import { othersThan, setStream } from '../lead/scene-moves.ts';
import type { Random } from '../random.ts';
import { follow, hasAgent, promote, rebuild, runsAsPrimary, runsAsStandby } from './by-hand.ts';
import type { Stage } from './stage.ts';

type Blow = (stage: Stage, random: Random, member: LeadMember) => void;

const stopAgent: Blow = (stage, random, member) => {
  const isOrderly = random.chance(0.6);
  stage.tell('incident', `the agent of ${member.name} is ${isOrderly ? 'stopped' : 'killed'}`);
  if (isOrderly) member.agent?.stop();
  else stage.world.killAgent(member);
};

const stopServer: Blow = (stage, _random, { name, host }) => {
  stage.tell('incident', `the server of ${name} is shut down`);
  host.stopFast();
};

const crashServer: Blow = (stage, _random, { name, host }) => {
  stage.tell('incident', `the server of ${name} crashes`);
  host.crash('it has crashed');
};

const breakServer: Blow = (stage, random, { name, host }) => {
  stage.tell('incident', `the server of ${name} crashes, and does not start for a while`);
  host.faults.startFails = true;
  host.crash('its disk is full');
  stage.later(random.int(15_000, 40_000), () => {
    stage.tell('world', `the server of ${name} can start again`);
    host.faults.startFails = false;
  });
};

const refuseLogins: Blow = (stage, random, { name, host }) => {
  stage.tell('incident', `the server of ${name} refuses new logins for a while`);
  host.faults.refusesLogins = true;
  stage.later(random.int(10_000, 40_000), () => {
    stage.tell('world', `the server of ${name} accepts logins again`);
    host.faults.refusesLogins = false;
  });
};

const stopBoth: Blow = (stage, random, member) => {
  stopAgent(stage, random, member);
  random.pick([stopServer, crashServer])(stage, random, member);
};

/**
 * Health is OK only with a standby, so one host at most stays down. Neither does the only one with the latest timeline: giving that
 * up is a decision that no first step may make.
 */
const loseHost: Blow = (stage, random, member) => {
  const hasHeir = othersThan(stage.world, member).some(({ host }) => host.server.branch === member.host.server.branch);
  const returns = stage.dead.size > 0 || !hasHeir || random.chance(0.5);
  stage.tell('incident', `the host of ${member.name} dies${returns ? '' : ' for good'}`);
  stage.world.killHost(member);
  stage.dead.add(member);
  if (returns) stage.later(random.int(3_000, 60_000), () => boot(stage, random, member));
};

/** Without a manager, a unit starts a standby more often than a primary, whose unit is usually disabled. */
function boot(stage: Stage, random: Random, member: LeadMember): void {
  const { name, host } = member;
  const startsServer = stage.world.ha === 'observe' && random.chance(host.server.role === 'standby' ? 0.7 : 0.2);
  stage.tell('world', `the host of ${name} returns, with its agent${startsServer ? ' and its server' : ''}`);
  stage.dead.delete(member);
  if (startsServer && !host.faults.startFails) host.start(null);
  stage.world.startAgent(member);
}

/** A failover that the operator has no part in. It leaves a stopped former primary beside the new one. */
const replacePrimary: Blow = (stage, random, member) => {
  const { world } = stage;
  const standbys = world.members.filter(runsAsStandby);
  if (world.ha !== 'observe' || standbys.length === 0) {
    breakServer(stage, random, member);
    return;
  }
  random.pick([stopServer, crashServer])(stage, random, member);
  const next = random.pick(standbys);
  const repoints = random.chance(0.5);
  stage.later(1_000, () => {
    if (!runsAsStandby(next) || world.members.some(runsAsPrimary)) return;
    stage.tell('world', `another tool promotes ${next.name}${repoints ? ', and repoints the other standby' : ''}`);
    promote(world, next);
    if (repoints) for (const other of othersThan(world, next).filter(runsAsStandby)) follow(other, next);
  });
};

const onStandby = [stopAgent, stopServer, crashServer, stopBoth, loseHost];
const onPrimary = [...onStandby, stopAgent, loseHost, loseHost, breakServer, refuseLogins, replacePrimary];

/** Strikes one member: usually the primary, if there is one. */
export function strike(stage: Stage, random: Random): void {
  const living = othersThan(stage.world, ...stage.dead);
  const primary = living.find(runsAsPrimary);
  if (primary !== undefined && random.chance(0.8)) random.pick(onPrimary)(stage, random, primary);
  else random.pick(onStandby)(stage, random, random.pick(living));
}

/** Makes the members differ before the first blow, which comes in `blowInMs`. */
export function weaken(stage: Stage, random: Random, blowInMs: number): void {
  const { world } = stage;
  if (random.chance(world.ha === 'observe' ? 0.1 : 0.5)) {
    stage.tell('incident', 'the cluster is paused');
    world.writeConfig({ ...world.config, pause: true });
  }
  for (const standby of world.members.filter(runsAsStandby)) {
    const kind = random.pick(['none', 'none', 'none', 'stream', 'stream', 'copy', 'copy', 'blow']);
    const inMs = random.int(0, blowInMs - 500);
    if (kind === 'stream') stage.later(inMs, () => breakStream(stage, random, standby, blowInMs - inMs));
    if (kind === 'copy') stage.later(blowInMs - 1_500, () => removeCopies(stage, standby));
    if (kind === 'blow') stage.later(inMs, () => random.pick(onStandby)(stage, random, standby));
  }
}

function breakStream(stage: Stage, random: Random, standby: LeadMember, leastMs: number): void {
  stage.tell('incident', `the server of ${standby.name} is cut off from the others`);
  setStream(stage.world, standby, true);
  stage.later(leastMs + random.pick([1_000, 1_000, 10_000, 30_000]), () => {
    stage.tell('world', `the server of ${standby.name} reaches the others again`);
    setStream(stage.world, standby, false);
  });
}

/** The standby is rebuilt, and its agent returns too late to copy the slot before the blow. */
function removeCopies(stage: Stage, standby: LeadMember): void {
  const { world } = stage;
  const primary = world.members.find(runsAsPrimary);
  if (primary === undefined || primary === standby || !hasAgent(standby)) return;
  stage.tell('incident', `${standby.name} is rebuilt, and has no copy of the slot`);
  world.killAgent(standby);
  rebuild(standby, primary);
  stage.later(2_000, () => {
    if (!stage.dead.has(standby)) world.startAgent(standby);
  });
}
