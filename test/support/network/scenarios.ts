// A delay here is the duration of a fault. Budgets are for the default `ttl` of 30 s.

import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { measuringSilence, toleratedSeconds } from './consul-silence.ts';
import { untilConsumed } from './health.ts';
import { members, postgresPort, without, type Host } from './hosts.ts';
import { addMovingSlots, measureCopies, runPgbench } from './load.ts';
import { killServer, type Victims } from './kill.ts';
import { watchRejoin } from './rejoin.ts';
import type { Scenario, Trial } from './trial.ts';
import type { Write } from './writer.ts';

/** Consul ends a session within 20 s and then holds its lock for 10 s. The rest is for the promotion. */
export const failoverSeconds = 35;
/** An election takes up to two rounds of 10 s at Consul's default timing, and restarts every session's timer. */
export const electionSeconds = 20;
export const electionFigure = "s for Consul's election";
export const rejoinFigure = 's until the old primary streams';
const switchoverSeconds = 6;

/** Waits for a write, begun from now on, that one of the servers accepts. */
async function nextWrite({ lab }: Trial, servers: readonly Write['server'][] = members): Promise<Write['server']> {
  const fromMs = performance.now();
  const write = await eventually(
    () => lab.writer.writes.find(({ server, requestedAtMs }) => requestedAtMs > fromMs && servers.includes(server)),
    { what: `a write on ${servers.join(' or ')}`, timeoutMs: 150_000, intervalMs: 100 },
  );
  return write.server;
}

function takeover(trial: Trial): Promise<Write['server']> {
  return nextWrite(trial, [trial.first, trial.second]);
}

/** Powers off the leader's host, and records the takeover together with what was predicted. */
export async function loseLeader(trial: Trial, ...alsoOff: readonly Host[]): Promise<void> {
  const { lab, leader, first } = trial;
  const predicted = lab.options.agent === 'slotkeeper' ? await lab.outlook(first) : null;
  await lab.powerOff(leader, ...alsoOff);
  const offAtMs = performance.now();
  // The predicted time starts when Consul has a leader.
  await lab.consul.untilElected();
  const fromMs = performance.now();
  if (!lab.network.isOn(trial.consulLeader)) trial.figures[electionFigure] = (fromMs - offAtMs) / 1_000;
  const successor = await takeover(trial);
  if (predicted !== null)
    trial.failovers.push({ predicted, successor, took: { ms: performance.now() - fromMs, after: 'host' } });
}

async function switchOver(trial: Trial): Promise<void> {
  const { lab, leader, first } = trial;
  const status = await lab.command(first, 'switchover', '--force', '--leader', leader, '--candidate', first);
  if (status !== 0) throw new Error(`the switchover exited with status ${String(status)}`);
  await nextWrite(trial, [first]);
}

async function cutReplication(trial: Trial, seconds: number): Promise<void> {
  const { lab, leader, first, second } = trial;
  await lab.network.cut(leader, [first, second], { ports: postgresPort });
  await delay(seconds * 1_000);
  if (lab.options.agent === 'slotkeeper' && (await lab.command(first, 'status', '--check')) === 0) {
    lab.fail(`status reports OK after ${seconds} s without replication`);
  }
}

/** A fault after which another member must take over, and consumers must follow it before the fault ends. */
function failover(fault: (trial: Trial) => Promise<void>): Scenario {
  return {
    leaders: 'separate',
    budgetSeconds: failoverSeconds,
    losesRows: 'if_asynchronous',
    play: async (trial) => {
      await fault(trial);
      await takeover(trial);
      const fromMs = performance.now();
      await untilConsumed(trial.lab);
      trial.figures['s more for consumers'] = (performance.now() - fromMs) / 1_000;
    },
  };
}

/** The host survives, so the same server may return as the primary. */
function crash(victims: Victims): Scenario {
  return {
    budgetSeconds: failoverSeconds,
    losesRows: 'if_asynchronous',
    play: async (trial) => {
      await killServer(trial.lab, trial.leader, victims);
      await nextWrite(trial);
    },
  };
}

/** development/network-lab.md describes each. */
export const scenarios = {
  switchover: (): Scenario => ({
    budgetSeconds: switchoverSeconds,
    play: async (trial) => {
      const [seconds] = await Promise.all([watchRejoin(trial), switchOver(trial)]);
      trial.figures[rejoinFigure] = seconds;
    },
  }),
  'kill-server': (): Scenario => crash('server'),
  'kill-server-and-agent': (): Scenario => crash('server and agent'),
  'power-off': (): Scenario => failover(loseLeader),
  'power-off-both': (): Scenario => ({
    ...failover((trial) => loseLeader(trial, trial.consulLeader)),
    leaders: 'together',
    budgetSeconds: failoverSeconds + electionSeconds,
  }),
  isolate: (): Scenario => failover(({ lab, leader }) => lab.isolate(leader)),
  deaf: (): Scenario => failover(({ lab, leader }) => lab.network.drop(lab.serverHosts, [leader])),
  mute: (): Scenario => failover(({ lab, leader }) => lab.network.drop([leader], without(lab.serverHosts, leader))),
  'cut-consul': (seconds = 40): Scenario => ({
    leaders: 'separate',
    budgetSeconds: failoverSeconds,
    play: async (trial) => {
      const { lab, leader } = trial;
      await lab.cutConsul(leader);
      if (lab.options.failsafe) {
        const run = lab.writer.writes.at(-1)?.run;
        await delay(seconds * 1_000);
        // A new connection through `slotkeeper connect` must reach the primary too.
        await lab.consumers.get('stream')?.stop();
        await lab.consumers.get('stream')?.start();
        await nextWrite(trial);
        if (lab.writer.writes.at(-1)?.run !== run) lab.fail('the primary was stopped despite failsafe_mode');
      } else await takeover(trial);
      await untilConsumed(lab);
    },
  }),
  'consul-leader-off': (seconds = 22): Scenario => ({
    leaders: 'separate',
    budgetSeconds: failoverSeconds + electionSeconds,
    keepsPrimary: true,
    play: async (trial) => {
      await measuringSilence(trial, toleratedSeconds.unavailable, async () => {
        await trial.lab.powerOff(trial.consulLeader);
        await delay(seconds * 1_000);
      });
      await nextWrite(trial);
    },
  }),
  'standby-off': (seconds = 8): Scenario => ({
    leaders: 'together',
    budgetSeconds: 5,
    synchronousBudgetSeconds: failoverSeconds,
    keepsPrimary: true,
    play: async (trial) => {
      await trial.lab.powerOff(trial.first);
      await delay(seconds * 1_000);
      await nextWrite(trial);
    },
  }),
  'standby-off-switchover': (): Scenario => ({
    leaders: 'together',
    budgetSeconds: switchoverSeconds,
    play: async (trial) => {
      await trial.lab.powerOff(trial.second);
      await switchOver(trial);
    },
  }),
  'switchover-to-dead': (seconds = 3): Scenario => ({
    leaders: 'together',
    budgetSeconds: switchoverSeconds,
    play: async (trial) => {
      const { lab, leader, second } = trial;
      await lab.powerOff(second);
      await delay(seconds * 1_000);
      const status = await lab.command(leader, 'switchover', '--force', '--leader', leader, '--candidate', second);
      if (status === 0) lab.fail('the switchover to a dead host exited with status 0');
      await nextWrite(trial);
    },
  }),
  'cut-standbys': (seconds = 40): Scenario => ({
    budgetSeconds: 5,
    // Commits wait for wal_sender_timeout.
    synchronousBudgetSeconds: 65,
    keepsPrimary: true,
    play: async (trial) => {
      await cutReplication(trial, seconds);
      await nextWrite(trial);
    },
  }),
  'cut-standbys-then-off': (seconds = 30): Scenario => {
    const replaced = failover(loseLeader);
    return {
      ...replaced,
      synchronousBudgetSeconds: seconds + failoverSeconds,
      play: async (trial) => {
        await cutReplication(trial, seconds);
        if (!trial.isSynchronous) return replaced.play(trial);
        // The leader has acknowledged commits alone. A standby that took over in this time would lose them.
        await trial.lab.powerOff(trial.leader);
        await delay(seconds * 1_000);
        for (const standby of [trial.first, trial.second]) {
          const [row] = await trial.lab.sql<{ is: boolean }>(standby, 'select pg_is_in_recovery() as is');
          if (row?.is !== true) trial.lab.fail(`${standby} took over from a synchronous leader that wrote alone`);
        }
      },
    };
  },
  blip: (seconds = 3): Scenario => ({
    leaders: 'separate',
    // TCP's retransmission back-off can double the outage for a synchronous commit.
    budgetSeconds: 2 * seconds + 1,
    keepsPrimary: true,
    watchSeconds: 10,
    play: async ({ lab, leader }) => {
      await lab.isolate(leader);
      await delay(seconds * 1_000);
    },
  }),
  loss: (percent = 20, seconds = 45): Scenario => ({
    leaders: 'separate',
    budgetSeconds: failoverSeconds,
    keepsPrimary: true,
    losesRows: 'if_asynchronous',
    watchSeconds: 5,
    play: (trial) =>
      measuringSilence(trial, toleratedSeconds.cutOff, async () => {
        const { lab } = trial;
        await lab.network.drop(lab.serverHosts, lab.serverHosts, { percent });
        await delay(seconds * 1_000);
        await lab.repair();
      }),
  }),
  blackout: (): Scenario => ({
    budgetSeconds: 110,
    losesRows: 'if_asynchronous',
    play: async (trial) => {
      const { lab, leader, first, second } = trial;
      await lab.network.cut(leader, [second], { ports: postgresPort });
      await delay(4_000);
      await lab.powerOff(...lab.serverHosts);
      for (const host of without(lab.serverHosts, leader, first)) await lab.powerOn(host);
      await delay(5_000);
      await lab.powerOn(first);
      if ((await takeover(trial)) === second) lab.fail('the standby with less data took over');
      await untilConsumed(lab);
    },
  }),
  'consumer-off': (): Scenario => ({
    budgetSeconds: switchoverSeconds,
    play: async (trial) => {
      const { lab } = trial;
      const subscriber = lab.consumers.get('subscription');
      if (subscriber === undefined) throw new Error('consumer-off needs the consumer subscription');
      await lab.powerOff('far');
      await subscriber.start();
      await switchOver(trial);
      await untilConsumed(lab);
      // The repair starts it on its own host again.
      await subscriber.stop();
    },
  }),
  pgbench: (rate = 300, seconds = 30): Scenario => ({
    budgetSeconds: 5,
    keepsPrimary: true,
    play: async (trial) => {
      await addMovingSlots(trial, 10);
      await runPgbench(trial, rate, seconds);
    },
  }),
  scale: (slots = 100, seconds = 30): Scenario => ({
    budgetSeconds: 5,
    keepsPrimary: true,
    play: async (trial) => {
      await addMovingSlots(trial, slots);
      await measureCopies(trial, seconds);
    },
  }),
} satisfies Record<string, (...numbers: number[]) => Scenario>;

/** A name, optionally followed by the scenario's parameters: `loss:10:60`. */
export function scenarioOf(text: string): Scenario {
  const [name, ...parameters] = text.split(':');
  const make = Object.entries<(...numbers: number[]) => Scenario>(scenarios).find(([key]) => key === name)?.[1];
  if (make === undefined)
    throw new Error(`there is no scenario "${text}"; choose from ${Object.keys(scenarios).join(', ')}`);
  if (!parameters.every((word) => /^[1-9]\d*$/.test(word)))
    throw new Error(`the parameters of "${text}" must be positive integers`);
  return make(...parameters.map(Number));
}
