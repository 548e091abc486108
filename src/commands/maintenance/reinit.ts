import { setTimeout as delay } from 'node:timers/promises';
import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { dataIdIn } from '../../cluster/sync.ts';
import { isMap } from '../../config/field.ts';
import { readProgress } from '../../consul/codec/progress-fields.ts';
import { isObject, type Json } from '../../consul/codec/reading.ts';
import type { Progress as Amount } from '../../domain/progress.ts';
import { askMember } from '../../peer/member-rest.ts';
import type { ClusterReading } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { askEach, chooseMembers, type ChosenMember, meant } from '../members/members.ts';
import { type NamedMembers, withNamedMembers } from '../members/named-members.ts';
import { progressDisplay } from '../terminal/progress-display.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';

export interface ReinitOptions extends NamedMembers {
  readonly fromLeader: boolean;
  /** Wait until the copy is complete. */
  readonly wait: boolean;
  /** Without asking, and although something else is being done to the server. */
  readonly force: boolean;
}

const replyMs = 30_000;
const statusMs = 5_000;
const pollMs = 1_000;
/** A copy that has been stuck for this long needs a person. */
const usualTimeoutMs = 30_000;

/** `slotkeeper reinit`: standbys throw their data away and copy it anew. */
export function reinit(options: ReinitOptions, terminal: Terminal, timeoutMs = usualTimeoutMs): Promise<ExitCode> {
  const { force, fromLeader } = options;
  return withNamedMembers(options, terminal, async (reading, given) => {
    const names = given.length > 0 ? given : await askedFor(reading, terminal);
    const members = chooseMembers(reading.keys, names, 'replica');
    const action = 'delete the data and clone it again on';
    if (!(await meant(reading, members, { action, force }, terminal))) return exitCodes.failure;
    const started: ChosenMember[] = [];
    const ended = await askEach(
      reading,
      members,
      {
        action: 'reinitialize',
        request: () => ({
          method: 'POST',
          path: '/reinitialize',
          body: { force, from_leader: fromLeader },
          timeoutMs: replyMs,
        }),
        success: ({ status }, name) => {
          if (status >= 400) return null;
          started.push(...members.filter((member) => member.name === name));
          return `Success: reinitialize for member ${name}`;
        },
      },
      terminal,
    );
    if (!options.wait) return ended;
    const copying = started.map(({ name }) => name).join(', ');
    const goesOn = `${copying} ${started.length > 1 ? 'continue' : 'continues'} copying; ${shell`slotkeeper list ${reading.access.scope}`.text} shows the progress`;
    // All at once: a member that gives its request up while another is awaited would look the same as one that has finished.
    const copies = Promise.all(started.map((member) => isCopied(reading, member, terminal, timeoutMs)));
    const copied = await unlessInterrupted(copies, terminal, goesOn);
    return copied.includes(false) ? exitCodes.failure : ended;
  });
}

/** Which members, where none is named: never all of them. */
async function askedFor({ keys }: ClusterReading, { ask }: Terminal): Promise<readonly string[]> {
  const standbys = chooseMembers(keys, [], 'replica').map(({ name }) => name);
  const answer = await ask?.(`Which member do you want to reinitialize [${standbys.join(', ')}]? `);
  const names = (answer ?? '').split(/[\s,]+/).filter((name) => name !== '');
  if (names.length === 0) throw new UsageError(`name at least one member to reinitialize: ${standbys.join(', ')}`);
  return names;
}

/** False = the copy is stuck. */
async function isCopied(
  reading: ClusterReading,
  { name, member }: ChosenMember,
  terminal: Terminal,
  timeoutMs: number,
): Promise<boolean> {
  terminal.out(`Waiting for reinitialize to complete on: ${name}`);
  const request = { method: 'GET', path: '/patroni', timeoutMs: statusMs } as const;
  const [show, startedAtMs] = [progressDisplay(terminal), performance.now()];
  // Only the time without progress counts: a trouble may pass, and a copy may take long.
  for (let troubledMs = 0; ;) {
    await delay(pollMs, undefined, { signal: terminal.stop });
    const progress = await askMember(reading.access.rest, member.apiUrl ?? '', request, terminal.stop).then(
      ({ text }) => progressIn(text),
      (error: unknown): Progress => ({ kind: 'stuck', why: describeError(error) }),
    );
    if (progress.kind === 'done') {
      // A restarted agent has forgotten the request. The data is compared only in doubt, because a method may restore in place.
      const isDoubted = !(progress.isConfirmed ?? troubledMs === 0);
      const data = isDoubted ? await dataOf(reading, name, terminal.stop) : 'new';
      if (data !== 'new') {
        const why = data === 'former' ? 'it runs on its former data' : 'it may still run on its former data';
        terminal.err(`Failed: reinitialize for member ${name} (${why}); repeat the command`);
        return false;
      }
      terminal.out(`Reinitialize is completed on: ${name}`);
      return true;
    }
    if (progress.kind === 'under_way') {
      if (progress.amount !== undefined) show({ ...progress.amount, member: name }, performance.now() - startedAtMs);
      continue;
    }
    troubledMs += pollMs;
    if (troubledMs < timeoutMs) continue;
    const start = shell`slotkeeper restart ${reading.access.scope} ${name}`.text;
    const next =
      progress.kind === 'stuck' ? 'its agent keeps retrying' : `repeat the command, or start the server with ${start}`;
    terminal.err(`Failed: reinitialize for member ${name} (${progress.why}); ${next}`);
    return false;
  }
}

/** The data that the member's key names, compared with what it named before the request. */
async function dataOf(reading: ClusterReading, name: string, stop: AbortSignal): Promise<'new' | 'former' | 'unknown'> {
  const former = dataIdIn(reading.keys, name);
  if (former === null) return 'unknown';
  const present = await waitForKeys(reading, statusMs, stop, (keys) => {
    const seen = dataIdIn(keys, name);
    return { seen, isEnough: seen !== null && seen !== former };
  });
  return present === former ? 'former' : present === null ? 'unknown' : 'new';
}

type Progress =
  /** `isConfirmed`: the agent says that it has completed the request; absent = an older agent, which does not tell. */
  | { readonly kind: 'done'; readonly isConfirmed?: boolean }
  | { readonly kind: 'under_way'; readonly amount?: Amount }
  | { readonly kind: 'stuck'; readonly why: string }
  /** The agent has no request any more, and leaves the server as it is. */
  | { readonly kind: 'left_stopped'; readonly why: string };

/** How far a member is with its new copy, by what `/patroni` says. */
export function progressIn(status: string): Progress {
  const { state, slotkeeper } = objectIn(status);
  if (state === 'running' || state === 'streaming') {
    // While there is no leader to copy, the server runs on its former data.
    const held = listIn(slotkeeper, 'holds').find(({ subject }) => subject === 'reinitialize');
    if (held !== undefined) return { kind: 'stuck', why: String(held['why']) };
    // A Patroni has only its state.
    const isConfirmed = isMap(slotkeeper) ? slotkeeper['reinitialized'] : true;
    return typeof isConfirmed === 'boolean' ? { kind: 'done', isConfirmed } : { kind: 'done' };
  }
  if (state === 'creating replica' || state === 'starting' || state === 'stopping') {
    const told = isMap(slotkeeper) ? (slotkeeper['progress'] as Json | undefined) : undefined;
    const amount = readProgress(isObject(told) ? told : null, () => undefined, '');
    if (amount !== null) return { kind: 'under_way', amount };
    // The state stays the same while the agent waits, for example before the first start of a complete copy.
    const held = listIn(slotkeeper, 'holds').find(
      // The directory is not inspected while the agent works on it, which can take long.
      ({ subject, code }) => (subject === 'server' || subject === 'reinitialize') && code !== 'disk_not_looked_at',
    );
    return held === undefined ? { kind: 'under_way' } : { kind: 'stuck', why: String(held['why']) };
  }
  const paused = listIn(slotkeeper, 'holds').find(({ code }) => code === 'down_in_pause');
  if (paused !== undefined) return { kind: 'left_stopped', why: String(paused['why']) };
  const failed = listIn(slotkeeper, 'problems').find(({ code }) => String(code).endsWith('_failed'));
  return { kind: 'stuck', why: failed === undefined ? `it is "${String(state)}"` : String(failed['what']) };
}

function listIn(section: unknown, name: string): readonly Readonly<Record<string, unknown>>[] {
  const list = isMap(section) ? section[name] : null;
  return Array.isArray(list) ? list.filter(isMap) : [];
}

function objectIn(text: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text);
    return isMap(value) ? value : {};
  } catch {
    return {};
  }
}
