import { setTimeout as delay } from 'node:timers/promises';
import { members, postgresPort, without, type Member } from './hosts.ts';
import { actions, replaceUnplugged, withSlowNames } from './random-actions.ts';
import { disasters } from './random-disasters.ts';
import type { Round } from './random-plan.ts';
import { loseLeader } from './scenarios.ts';
import type { Trial } from './trial.ts';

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
  'crash-postgres': ({ lab }, member) => lab.crashServer(member),
  'crash-consul': ({ lab }, member) => lab.consul.crashAndRestart(member),
  'kill-agent': ({ lab }, member) => lab.agents.stop(member, 'SIGKILL'),
  'stop-agent': ({ lab }, member) => lab.agents.stop(member, 'SIGTERM'),
  'freeze-agent': ({ lab }, member) => lab.agents.signal(member, 'SIGSTOP'),
};

/** Resolves to whether the action was carried out. */
export async function playRound(before: Trial, round: Round): Promise<boolean> {
  const { lab } = before;
  const member = before[round.actionOn];
  lab.note(JSON.stringify(round));
  const trial = round.action === 'return-host' ? { ...before, ...(await replaceUnplugged(lab, member)) } : before;
  for (const name of round.absent) await lab.consumers.get(name)?.stop();
  if (round.disaster !== undefined) {
    await disasters[round.disaster.name](trial, round.disaster, round);
    return true;
  }
  for (let count = 0; count < round.segments; count += 1) {
    await lab.sql(trial.leader, 'SELECT pg_switch_wal(); CHECKPOINT');
    // A rate that standbys and running consumers can follow.
    await delay(1_500);
  }
  const isPlainHostLoss = round.fault === 'power-off' && round.faultOn === 'leader' && round.segments === 0;
  // These last until the takeover, which must be as predicted.
  if (isPlainHostLoss && (round.action === 'none' || round.action === 'slow-name')) {
    await (round.action === 'none' ? loseLeader(trial) : withSlowNames(lab, [member], () => loseLeader(trial)));
    return true;
  }
  const suffer = async (): Promise<number> => {
    await delay(Math.max(0, -round.actionAfterSeconds) * 1_000);
    await lab.inTurn(() => {
      lab.note(`fault: ${round.fault} (${trial[round.faultOn]})`);
      return faults[round.fault](trial, trial[round.faultOn]);
    });
    if (round.fault !== 'none' && !round.fault.startsWith('crash-')) await delay(round.seconds * 1_000);
    await lab.inTurn(() => lab.repair());
    return performance.now();
  };
  const faultOver = suffer();
  const isDone = delay(Math.max(0, round.actionAfterSeconds) * 1_000).then(() =>
    actions[round.action]({ trial, lab, round, member, faultOver }),
  );
  // Neither may continue into the repair if the other one fails.
  await Promise.allSettled([faultOver, isDone]);
  await faultOver;
  return isDone;
}
