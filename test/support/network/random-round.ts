import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { members, postgresPort, without, type Member } from './hosts.ts';
import { dataDirOf } from './member-file.ts';
import type { LabOptions } from './options.ts';
import type { Round } from './random-plan.ts';
import { loseLeader } from './scenarios.ts';
import type { Scenario, Trial } from './trial.ts';

type Step = (trial: Trial, member: Member) => Promise<unknown>;

const faults: Readonly<Record<Round['fault'], Step>> = {
  none: () => Promise.resolve(),
  'power-off': ({ lab }, member) => lab.powerOff(member),
  isolate: ({ lab }, member) => lab.isolate(member),
  deaf: ({ lab }, member) => lab.network.drop(lab.serverHosts, [member]),
  mute: ({ lab }, member) => lab.network.drop([member], without(lab.serverHosts, member)),
  'cut-consul': ({ lab }, member) => lab.cutConsul(member),
  'cut-replication': ({ lab }, member) => lab.network.cut(member, without(members, member), { ports: postgresPort }),
  loss: ({ lab }) => lab.network.drop(lab.serverHosts, lab.serverHosts, { percent: 20 }),
  'consul-leader-off': ({ lab, consulLeader }) => lab.powerOff(consulLeader),
  blackout: ({ lab }) => lab.powerOff(...lab.serverHosts),
  'subscriber-off': ({ lab }) => lab.powerOff('far'),
  'crash-postgres': ({ lab }, member) => {
    const pidFile = join(dataDirOf(lab.network, member), 'postmaster.pid');
    // The round's action may have stopped the server already.
    const script = 'read -r pid <"$1" && kill -KILL "${pid#-}" || true';
    return lab.network.machine(member).run({ command: 'bash', args: ['-c', script, 'crash', pidFile] });
  },
  'crash-consul': ({ lab }, member) => lab.consul.crashAndRestart(member),
  'kill-agent': ({ lab }, member) => lab.agents.stop(member, 'SIGKILL'),
  'stop-agent': ({ lab }, member) => lab.agents.stop(member, 'SIGTERM'),
  'freeze-agent': ({ lab }, member) => lab.agents.signal(member, 'SIGSTOP'),
};

/** An action may be refused or fail during a fault. Only its effect on the cluster is judged. */
const actions: Readonly<Record<Round['action'], Step>> = {
  none: () => Promise.resolve(),
  switchover: ({ lab, leader }, member) =>
    lab.command('client', 'switchover', '--force', ...(member === leader ? [] : ['--candidate', member])),
  failover: ({ lab }, member) => lab.command('client', 'failover', '--force', '--candidate', member),
  restart: ({ lab }, member) => lab.command('client', 'restart', member, '--force'),
  'rolling-restart': ({ lab }) => lab.command('client', 'restart', '--rolling', '--force'),
  reinit: ({ lab }, member) => lab.command('client', 'reinit', member, '--force'),
  reload: ({ lab }, member) => lab.command('client', 'reload', member, '--force'),
  pause: ({ lab }) => lab.command('client', 'pause'),
  'toggle-synchronous': ({ lab, isSynchronous }) =>
    lab.command(
      'client',
      'edit-config',
      '--force',
      '--set',
      `synchronous_mode=${!isSynchronous && (lab.options.quorum ? 'quorum' : true)}`,
    ),
  'rewrite-catalog': ({ lab, leader }) =>
    lab
      .sql(leader, 'VACUUM FULL pg_class, pg_attribute')
      .catch((error: unknown) => lab.note(`VACUUM FULL: ${String(error)}`)),
};

export function scenarioOfRound(round: Round, options: LabOptions): Scenario {
  const { fault, action, segments } = round;
  const isHarmless = fault === 'none' || fault === 'subscriber-off';
  const overridesSynchronous = action === 'failover' || action === 'toggle-synchronous';
  const canExceedLimit = options.maxSlotWalKeepSize === '64MB' && segments > 0;
  // A rebuilt standby can be promoted before it has its slots.
  const canLoseSlots = canExceedLimit || (action === 'reinit' && !isHarmless);
  return {
    // The fault, then a Consul election, then a failover.
    budgetSeconds: isHarmless ? 15 : round.seconds + 55,
    losesRows: isHarmless ? undefined : overridesSynchronous ? 'always' : 'if_asynchronous',
    gapsIn: canLoseSlots ? options.consumers : [],
    watchSeconds: 4,
    play: (trial) => play(trial, round),
  };
}

async function play(trial: Trial, round: Round): Promise<void> {
  const { lab, leader } = trial;
  lab.note(JSON.stringify(round));
  for (const name of round.absent) await lab.consumers.get(name)?.stop();
  for (let count = 0; count < round.segments; count += 1) {
    await lab.sql(leader, 'SELECT pg_switch_wal(); CHECKPOINT');
    // A rate that standbys and running consumers can follow.
    await delay(1_500);
  }
  const isPlainHostLoss = round.fault === 'power-off' && round.faultOn === 'leader' && round.action === 'none';
  if (isPlainHostLoss && round.segments === 0) return loseLeader(trial);
  const suffer = async (): Promise<void> => {
    await delay(Math.max(0, -round.actionAfterSeconds) * 1_000);
    lab.note(`fault: ${round.fault} (${trial[round.faultOn]})`);
    await faults[round.fault](trial, trial[round.faultOn]);
    if (round.fault !== 'none' && !round.fault.startsWith('crash-')) await delay(round.seconds * 1_000);
    await lab.repair();
  };
  const act = async (): Promise<void> => {
    await delay(Math.max(0, round.actionAfterSeconds) * 1_000);
    await actions[round.action](trial, trial[round.actionOn]);
  };
  await Promise.all([suffer(), act()]);
  if (round.action === 'pause') await resume(trial);
}

async function resume({ lab }: Trial): Promise<void> {
  await eventually(
    async () => {
      await lab.command('client', 'resume');
      return ((await lab.consul.read('config')) as { readonly pause?: boolean }).pause !== true;
    },
    { what: 'the end of the pause', timeoutMs: 90_000, intervalMs: 1_000 },
  );
}
