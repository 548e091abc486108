// What an operator or the environment does during a round. A delay here is the duration of a state.

import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { offsetClock } from './clock.ts';
import { untilHealthy, type Roles } from './health.ts';
import { members, without, type Member } from './hosts.ts';
import type { Lab } from './lab.ts';
import { dataDirOf } from './member-file.ts';
import { allNamed, type Named } from './name-server.ts';
import type { Action, Round } from './random-plan.ts';
import type { Trial } from './trial.ts';

export interface Occasion {
  readonly trial: Trial;
  readonly lab: Lab;
  readonly round: Round;
  readonly member: Member;
  /** Resolves when the round's fault has ended, to the time of that. */
  readonly faultOver: Promise<number>;
}

/** An action may be refused or fail during a fault, and then resolves to false. Only its effect on the cluster is judged. */
export const actions: Readonly<Record<Action, (occasion: Occasion) => Promise<boolean>>> = {
  none: () => Promise.resolve(true),
  switchover: ({ lab, trial, member }) =>
    succeeds(lab, 'switchover', '--force', ...(member === trial.leader ? [] : ['--candidate', member])),
  failover: ({ lab, member }) => succeeds(lab, 'failover', '--force', '--candidate', member),
  restart: ({ lab, member }) => succeeds(lab, 'restart', member, '--force'),
  'rolling-restart': ({ lab }) => succeeds(lab, 'restart', '--rolling', '--force'),
  reinit: ({ lab, member }) => succeeds(lab, 'reinit', member, '--force', '--from-leader'),
  reload: ({ lab, member }) => succeeds(lab, 'reload', member, '--force'),
  pause: async ({ lab, faultOver }) => {
    const isPaused = await succeeds(lab, 'pause');
    await faultOver;
    await resume(lab);
    return isPaused;
  },
  'toggle-synchronous': ({ lab, trial }) =>
    succeeds(
      lab,
      'edit-config',
      '--force',
      '--set',
      `synchronous_mode=${!trial.isSynchronous && (lab.options.quorum ? 'quorum' : true)}`,
    ),
  'rewrite-catalog': ({ lab, trial }) =>
    lab.sql(trial.leader, 'VACUUM FULL pg_class, pg_attribute').then(
      () => true,
      (error: unknown) => {
        lab.note(`VACUUM FULL: ${String(error)}`);
        return false;
      },
    ),
  'pause-resume': async ({ lab, round }) => {
    const isPaused = await succeeds(lab, 'pause');
    await delay((Math.max(0, -round.actionAfterSeconds) + round.seconds / 3) * 1_000);
    await resume(lab);
    return isPaused;
  },
  'pause-reboot': async ({ lab, trial, member, faultOver }) => {
    const fromMs = performance.now();
    const isDone = (await succeeds(lab, 'pause', '--wait')) && (await reboot(lab, member));
    if (isDone) await untilReports(lab, member, { pause: true });
    await resume(lab);
    const toMs = performance.now();
    // Nothing starts a server during the pause. The budget already covers the time of the fault.
    trial.pausedSeconds = Math.max(0, toMs - Math.max(fromMs, await faultOver)) / 1_000;
    return isDone;
  },
  reboot: ({ lab, member }) => reboot(lab, member),
  'reinit-from-backup': async ({ lab, member }) => {
    const uses = (): Promise<number> => lab.backup.usesFor(dataDirOf(lab.network, member));
    const before = await uses();
    const isDone = await succeeds(lab, 'reinit', member, '--force', '--wait');
    const isFromBackup = (await uses()) > before;
    if (isDone && !isFromBackup) lab.fail(`${member} was reinitialized without its first replica method`);
    return isFromBackup;
  },
  'replace-host': ({ lab, member }) =>
    lab.inTurn(async () => {
      if (lab.network.isOn(member)) await lab.powerOff(member);
      await lab.replaceHost(member);
      return true;
    }),
  'return-host': async ({ lab, faultOver }) => {
    const retired = new AbortController();
    lab.note('the old host returns');
    await lab.network.plugIn('old');
    void lab.writer.keepWriting('old', lab.urlOf('old', 'app'), AbortSignal.any([retired.signal, lab.closed]));
    // Long enough for its agent to reach Consul again.
    await Promise.all([faultOver, delay(20_000)]);
    await lab.inTurn(() => lab.powerOff('old'));
    retired.abort();
    return true;
  },
  'replace-agent': ({ lab, member }) => replaceAgent(lab, member),
  upgrade: async ({ lab, member, faultOver }) => {
    for (const each of [member, ...without(members, member)]) {
      lab.agents.install(each);
      // A suspended agent continues after the fault, and is still the old one.
      if (!(await replaceAgent(lab, each))) {
        await faultOver;
        await untilReports(lab, each);
        await replaceAgent(lab, each);
      }
      await untilReports(lab, each);
    }
    return true;
  },
  'step-clock': async ({ lab, round, member }) => {
    const offset = (seconds: number): Promise<boolean> =>
      lab.inTurn(async () => {
        if (!lab.network.isOn(member)) return false;
        lab.note(`the clock of ${member} is off by ${seconds} s`);
        await offsetClock(lab.network.machine(member), seconds);
        return true;
      });
    if (!(await offset(round.stepSeconds ?? 0))) return false;
    await delay(round.seconds * 1_000);
    await offset(0);
    return true;
  },
  'slow-name': (occasion) => slowNames(occasion, [occasion.member]),
  'slow-dns': (occasion) => slowNames(occasion, allNamed),
};

/** What precedes `return-host`: a running host is unplugged and replaced. Resolves to the roles afterwards. */
export async function replaceUnplugged(lab: Lab, member: Member): Promise<Roles> {
  await lab.replaceHost(member);
  await eventually(
    async () => (await lab.sql(member, "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'")).length > 0,
    { what: `the replacement of ${member} to stream`, timeoutMs: 300_000, intervalMs: 1_000 },
  );
  return untilHealthy(lab, 2_000);
}

export async function withSlowNames(lab: Lab, names: readonly Named[], during: () => Promise<unknown>): Promise<void> {
  lab.note(`slow names: ${names.join(', ')}`);
  lab.nameServer.slowDown(names);
  try {
    await during();
  } finally {
    lab.nameServer.slowDown([]);
    lab.note('no name is slow');
  }
}

async function slowNames({ lab, faultOver }: Occasion, names: readonly Named[]): Promise<boolean> {
  // At least as long as one slow answer takes.
  await withSlowNames(lab, names, () => Promise.all([faultOver, delay(10_000)]));
  return true;
}

async function succeeds(lab: Lab, ...words: readonly string[]): Promise<boolean> {
  return (await lab.command('client', ...words)) === 0;
}

async function resume(lab: Lab): Promise<void> {
  await eventually(
    async () => {
      await lab.command('client', 'resume');
      return ((await lab.consul.read('config')) as { readonly pause?: boolean }).pause !== true;
    },
    { what: 'the end of the pause', timeoutMs: 150_000, intervalMs: 1_000 },
  );
}

function reboot(lab: Lab, member: Member): Promise<boolean> {
  return lab.inTurn(async () => {
    if (!lab.network.isOn(member)) return false;
    await lab.powerOff(member);
    await lab.powerOn(member);
    return true;
  });
}

function replaceAgent(lab: Lab, member: Member): Promise<boolean> {
  return lab.inTurn(async () => {
    if (!lab.agents.isActive(member)) return false;
    lab.note(`replace the agent of ${member}`);
    await lab.agents.replace(member);
    return true;
  });
}

/** Waits until the member's agent answers, with these values in its status. */
async function untilReports(lab: Lab, member: Member, wanted: Readonly<Record<string, unknown>> = {}): Promise<void> {
  await eventually(
    async () => {
      const status = (await lab.ask(member, '/patroni')) as Readonly<Record<string, unknown>>;
      return Object.entries(wanted).every(([name, value]) => status[name] === value);
    },
    { what: `the agent of ${member} to report ${JSON.stringify(wanted)}`, timeoutMs: 150_000, intervalMs: 500 },
  );
}
