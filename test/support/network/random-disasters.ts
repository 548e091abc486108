// Losses that the cluster may not get over by itself. The operator then runs the command that `status` prints.

import { readFile } from 'node:fs/promises';
import process from 'node:process';
import { setTimeout as delay } from 'node:timers/promises';
import { readLastTerm } from '../../../src/manage/postgres/files/term-file.ts';
import { dataDirectory } from '../../../src/postgres/files/data-directory.ts';
import { eventually } from '../eventually.ts';
import type { Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { dataDirOf } from './member-file.ts';
import type { Disaster, Round } from './random-plan.ts';
import type { Trial } from './trial.ts';

/** Longer than the agents take where they need no operator. */
const patienceMs = 60_000;

type Play = (trial: Trial, disaster: Disaster, round: Round) => Promise<void>;

export const disasters: Readonly<Record<Disaster['name'], Play>> = {
  'empty-consul': async ({ lab }) => {
    await lab.consul.replace();
    await untilWrites(lab, null);
  },
  'empty-boot': async (trial, { stopOrder, bootOrder }, { seconds }) => {
    const { lab } = trial;
    for (const role of stopOrder) await lab.agents.stop(trial[role], 'SIGTERM');
    const interrupted = await interruptedSuccessor(trial);
    await lab.consul.replace();
    for (const [at, role] of bootOrder.entries()) {
      if (at > 0) await delay(seconds * 1_000);
      await lab.agents.start(trial[role]);
    }
    await untilWrites(lab, interrupted);
  },
  'leader-lost-with-consul': async ({ lab, leader, first }) => {
    await lab.agents.stop(leader, 'SIGKILL');
    await Promise.all([lab.crashServer(leader), lab.consul.replace()]);
    await untilWrites(lab, first);
  },
  'unmanaged-primary': async ({ lab, leader, first, second }) => {
    for (const standby of [first, second]) await lab.agents.stop(standby, 'SIGTERM');
    await killWithLifeline(lab, leader);
    await lab.consul.replace();
    for (const standby of [first, second]) await lab.agents.start(standby);
    await delay(patienceMs);
  },
  'candidate-dies': async ({ lab, leader, first, isSynchronous }, { step }) => {
    const isAt = {
      key: async () => (await lab.consul.holderOfLeaderKey()) === first,
      term: async () => (await lastElected(lab)) === first,
      sync: async () => ((await lab.consul.read('sync')) as { leader?: string } | null)?.leader === first,
      promoted: async () => (await lab.sql(first, 'SELECT WHERE NOT pg_is_in_recovery()')).length > 0,
    }[step === 'sync' && !isSynchronous ? 'term' : step];
    const asked = lab.command('client', 'switchover', '--force', '--candidate', first);
    await eventually(isAt, { what: `the step ${step} of the promotion`, timeoutMs: 90_000, intervalMs: 5 });
    await lab.powerOff(first);
    await asked;
    await untilWrites(lab, leader);
  },
};

async function lastElected(lab: Lab): Promise<string | undefined> {
  return ((await lab.consul.read('slotkeeper/terms')) as { leader: string }[]).at(-1)?.leader;
}

/** The standby whose agent was stopped after it had won the key, and before it had recorded that its data is a primary's. */
async function interruptedSuccessor({ lab, first, second }: Trial): Promise<Member | null> {
  const elected = await lastElected(lab);
  const successor = [first, second].find((standby) => standby === elected);
  if (successor === undefined) return null;
  const { term } = await readLastTerm(dataDirectory(dataDirOf(lab.network, successor)), successor);
  return term?.led === undefined ? successor : null;
}

/** `operatorOn`: the member whose `status` the operator reads; null = none may be needed. */
async function untilWrites(lab: Lab, operatorOn: Member | null): Promise<void> {
  const fromMs = performance.now();
  let isOrdered = false;
  await eventually(
    async () => {
      if ((lab.writer.writes.at(-1)?.requestedAtMs ?? 0) > fromMs) return true;
      if (operatorOn === null || isOrdered || performance.now() - fromMs < patienceMs) return false;
      const { sentence } = (await lab.ask(operatorOn, '/failover-outlook')) as { sentence: string };
      const words = /`slotkeeper (failover [^`]*|resume)`\.(?: Risk: [^`]*)?$/.exec(sentence)?.[1];
      if (words === undefined) throw new Error(sentence);
      lab.note(sentence);
      isOrdered = true;
      await lab.command('client', ...words.split(' '), '--force');
      return false;
    },
    { what: 'a write', timeoutMs: 3 * patienceMs, intervalMs: 500 },
  );
}

/** The server then runs on without a lease. A suspended agent starts no other lifeline. */
async function killWithLifeline(lab: Lab, member: Member): Promise<void> {
  const pid = await lab.agents.pid(member);
  await lab.agents.signal(member, 'SIGSTOP');
  for (const child of (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).split(' ').filter(Boolean)) {
    const commandLine = await readFile(`/proc/${child}/cmdline`, 'utf8').catch(() => '');
    if (commandLine.includes('lifeline')) process.kill(Number(child), 'SIGKILL');
  }
  await lab.agents.stop(member, 'SIGKILL');
}
