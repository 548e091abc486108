import { wallJumpMs } from '../../base/clock.ts';
import { describeError } from '../../base/errors.ts';
import { deadlineAfterJump, type Guard, lifelineGraceMs } from '../../domain/lead.ts';
import { bootId, isAlive, isSame, type ProcessIdentity, processWith } from '../../process/process-table.ts';
import { nextStep } from './decision.ts';
import { fence } from './fence.ts';
import { guardFile } from './guard-file.ts';
import { keyReturn } from './key-return.ts';
import { readMachineState } from './machine-state.ts';
import { type ConsulAccess, type LifelineOrder, machineMs, type NoticeFacts, type Reply } from './message.ts';
import { within } from './timeout.ts';
import { watchdogOf } from './watchdog.ts';

/** How often the machine is looked at while all is well, and when nobody else looks after the server. */
const calmMs = 250;
const alertMs = 25;

/** How long a known postmaster is relied on while the agent renews its lease. With a known process, a hanging disk cannot delay a fence. */
const knownForMs = 10_000;
/** The longest wait for the guard file: a hanging disk must not keep a guard from being in force. */
const recordMs = 200;

type Leading = Guard & { readonly kind: 'leader' };

export interface Keeper {
  guard(number: number, guard: Guard): Promise<void>;
  /** The credentials for Consul have changed. */
  useConsul(consul: ConsulAccess): void;
  /** The agent makes way for another one: its absence alone is no reason to stop the server. */
  awaitSuccessor(): void;
  /** The agent is gone: its pipe was closed. */
  loseAgent(): void;
}

export interface KeeperOutlets {
  readonly reply: (reply: Reply) => void;
  /** Nothing is left to do. */
  readonly finish: () => void;
}

/**
 * What a lifeline does (L1). While a guard is in force it stops the server at the guard's deadline, whatever has become of
 * the agent; then it gives the leader key back. Without its agent it goes on until the deadline, until the lifeline of a
 * restarted agent has taken over, or until the server is gone as well, which ends the wait at once (`decision.ts`).
 */
export async function keeper(order: LifelineOrder, { reply, finish }: KeeperOutlets): Promise<Keeper> {
  const say = onChange(reply);
  const file = guardFile((why) =>
    say('file', why === null ? null : `could not write the guard file: ${describeError(why)}`),
  );
  const watchdog = watchdogOf(order.watchdog, (text) => say('watchdog', text));
  let { consul, fastFailover } = order;
  const keys = keyReturn(order, () => consul);
  const self = processWith(process.pid);
  let machine = await readMachineState(order.dataDir, null, false);
  let seenAtMs = machineMs();
  let leading: Leading | null = null;
  let isFromFormerLifeline = false;
  let isFenced = false;
  let agentGoneAtMs: number | null = null;
  let isEnded = false;
  let clocks = { atMs: machineMs(), wallMs: Date.now() };
  let timer: NodeJS.Timeout | undefined;
  let watching: Promise<void> | null = null;

  const writeRecord = async ({ term, session, deadlineMs }: Leading): Promise<void> => {
    const { root, postmaster } = machine;
    await file.write({
      bootId: bootId(),
      root,
      term,
      session,
      deadlineMs,
      lifeline: self,
      agent: order.agent,
      postmaster,
    });
  };
  const drop = (): void => {
    leading = null;
    isFromFormerLifeline = false;
    isFenced = false;
    watchdog.close();
    void file.remove();
  };
  const end = (why: string | null): void => {
    isEnded = true;
    if (why !== null) say('end', why);
    watchdog.close();
    keys.stop();
    // If another lifeline has taken over, it uses the same file.
    void (why === null ? file.remove() : file.release()).then(finish);
  };
  const stopServer = async (why: string): Promise<void> => {
    const held = leading;
    isFenced = true;
    if (held !== null) watchdog.guardUntil(held.deadlineMs);
    const { pid, killed, trouble } = await fence(machine.root, machine.postmaster);
    const how = killed ? 'killed' : 'stopped in immediate mode';
    const result = pid === null ? 'no server is running' : `the server (process ${pid}) was ${how}`;
    if (pid !== null || trouble === null) say('fence', `${why}: ${result}`, { wasDown: pid === null });
    say('trouble', trouble === null ? null : `could not stop the server: ${trouble}`);
    if (trouble === null && held !== null) keys.giveBack(held);
    // A newer guard may have arrived meanwhile.
    if (trouble === null && !isCalm()) watchdog.guardUntil(Infinity);
    // Tried again at the next look.
    if (trouble !== null) isFenced = false;
  };

  /** Adjusts the deadline after a jump of the clock. The agent may be gone or suspended, or idle and unaware of the jump. */
  const mindClocks = (): void => {
    const now = { atMs: machineMs(), wallMs: Date.now() };
    const lostMs = wallJumpMs(clocks, now);
    clocks = now;
    if (leading === null || lostMs === 0) return;
    const deadlineMs = deadlineAfterJump(leading.deadlineMs, { atMs: now.atMs, lostMs }, lifelineGraceMs);
    leading = { ...leading, deadlineMs };
    if (!isFenced) watchdog.guardUntil(deadlineMs);
    reply({ kind: 'clock_jumped' });
  };
  const fenceAtMs = ({ deadlineMs }: Leading): number => Math.min(deadlineMs, watchdog.fenceByMs());

  const look = async (forStarters: boolean): Promise<void> => {
    machine = await readMachineState(order.dataDir, machine, forStarters);
    seenAtMs = machineMs();
  };
  /** Whether an agent is there that renews its lease: then nothing is due before the deadline. */
  const isCalm = (): boolean =>
    leading !== null &&
    !isFromFormerLifeline &&
    !isFenced &&
    agentGoneAtMs === null &&
    machineMs() < fenceAtMs(leading);

  /** Looks at the situation, and does what is due. */
  const watch = async (): Promise<void> => {
    // What the agent has sent while this process did not run is read before anything is decided.
    await new Promise((resolve) => setImmediate(resolve));
    mindClocks();
    if (isCalm()) return;
    await look(agentGoneAtMs !== null && !isFenced);
    const step = nextStep({
      nowMs: machineMs(),
      guard: leading === null ? null : { term: leading.term, deadlineMs: fenceAtMs(leading) },
      isFromFormerLifeline,
      isFenced,
      agentGoneAtMs,
      fastFailover,
      server: machine.server,
      isServerUnwell: machine.isUnwell,
      hasNewerLifeline: anotherAlive(machine.record?.lifeline, self),
      isDataRemoved: machine.isRemoved,
      areKeysReturned: keys.isDone(),
    });
    if (step.kind === 'fence') await stopServer(step.why);
    else if (step.kind === 'drop') drop();
    else if (step.kind === 'end') end(step.why);
  };
  const watchNow = (): void => {
    watching ??= watch()
      .catch((error: unknown) =>
        say('bug', `internal error in the lifeline, please report it: ${describeError(error)}`),
      )
      .finally(() => {
        watching = null;
        watchSoon();
      });
  };
  /** Usually nothing is due, and the look at the machine can be skipped. */
  const watchWhenDue = (): void => {
    mindClocks();
    if (isCalm()) watchSoon();
    else watchNow();
  };
  const watchSoon = (): void => {
    clearTimeout(timer);
    if (isEnded || (leading === null && agentGoneAtMs === null)) return;
    const everyMs = isFenced || agentGoneAtMs !== null ? alertMs : calmMs;
    const leftMs = leading === null || isFenced ? everyMs : Math.ceil(fenceAtMs(leading) - machineMs());
    timer = setTimeout(watchWhenDue, Math.max(0, Math.min(everyMs, leftMs)));
  };

  const { record } = machine;
  const isSameServer = record?.postmaster != null && isSame(record.postmaster, machine.postmaster);
  if (isSameServer && !anotherAlive(record.agent, order.agent)) {
    const { term, session, deadlineMs } = record;
    leading = { kind: 'leader', term, session, deadlineMs };
    isFromFormerLifeline = true;
    void writeRecord(leading);
    watchSoon();
  }
  return {
    guard: async (number, guard) => {
      const isRenewed = isCalm() && guard.kind === 'leader' && guard.term === leading?.term;
      const isKnown = machine.postmaster !== null && isAlive(machine.postmaster) && machineMs() - seenAtMs < knownForMs;
      if (!isRenewed || !isKnown) await look(false);
      const rival = machine.record?.agent;
      const refuse = (why: string): void => reply({ kind: 'refused', number, why });
      if (anotherAlive(rival, order.agent)) {
        refuse(`another agent (process ${rival?.pid ?? '?'}) already guards the server in ${machine.root}`);
        return;
      }
      if (guard.kind === 'leader') {
        // Past jumps must not change the new deadline, because the agent has already taken them into account.
        mindClocks();
        const leftMs = guard.deadlineMs - machineMs();
        const refusal = leading === null || isFromFormerLifeline ? await watchdog.refusal(leftMs) : null;
        if (refusal !== null) {
          refuse(refusal);
          return;
        }
        const isNew = leading?.term !== guard.term;
        leading = guard;
        isFromFormerLifeline = false;
        if (leftMs > 0) isFenced = false;
        watchdog.guardUntil(isFenced ? Infinity : guard.deadlineMs);
        watchSoon();
        const written = writeRecord(guard);
        // Only a new guard waits for the file: the next process must know that there is a deadline. A later deadline may be lost.
        if (isNew) await within(recordMs, written, undefined);
      } else if (!isFromFormerLifeline || isFenced) drop();
      reply({ kind: 'in_force', number });
    },
    useConsul: (newest) => {
      consul = newest;
    },
    awaitSuccessor: () => {
      fastFailover = false;
    },
    loseAgent: () => {
      agentGoneAtMs = machineMs();
      watchNow();
    },
  };
}

function anotherAlive(one: ProcessIdentity | null | undefined, self: ProcessIdentity | null): boolean {
  return one != null && !isSame(one, self) && isAlive(one);
}

/** Reports a text only if it differs from the last one about the same thing; null = that is over. */
function onChange(reply: (message: Reply) => void): (about: string, text: string | null, facts?: NoticeFacts) => void {
  const last = new Map<string, string | null>();
  return (about, text, facts) => {
    if (text !== null && last.get(about) !== text) reply({ kind: 'said', text, ...facts });
    last.set(about, text);
  };
}
