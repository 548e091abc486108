// `slotkeeper rejoin` makes the local server a streaming standby of the primary.
//
// It keeps no record of its progress. Each run examines the data and does what is still missing, so it can be repeated after any
// interruption. The one state that the data cannot show is a rewind or a copy in progress, which has the marker of `ha: manage`.

import { verdictsInWords } from '../../domain/check.ts';
import type { ClusterKeys, Member } from '../../domain/cluster.ts';
import { sentenceOf } from '../../domain/reason.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { majorOf } from '../../manage/postgres/conf/own-server.ts';
import { keptLayout } from '../../manage/postgres/data/kept-layout.ts';
import { expectRemovable } from '../../manage/postgres/rebuild/empty-directory.ts';
import { everything } from '../../manage/postgres/server/shutdown-progress.ts';
import { unreadySlotsOf } from '../../cluster/slot-risk.ts';
import { lockRestart } from '../../postgres/control/restart-lock.ts';
import { namesIn, postmasterPid, reloadPostmaster } from '../../postgres/files/data-directory.ts';
import { hasBeenStandby, markPrimary, signalStandby } from '../../postgres/files/recovery-signal.ts';
import type { Program } from '../../postgres/managed-settings.ts';
import { clearStaging } from '../../slots/postgres/copy/copy-staging.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { type Host, type HostOptions, onHost } from '../host/host-command.ts';
import {
  expectInstalled,
  type HostStart,
  howItStarts,
  startOnHost,
  startText,
  stopOnHost,
} from '../host/host-control.ts';
import { configured, removeRecoveryTarget, writeSettings } from '../host/host-settings.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { toJson } from '../terminal/json.ts';
import { progressDisplay } from '../terminal/progress-display.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted } from '../waiting.ts';
import { chooseStep, type Step, walIsGone } from './choose-step.ts';
import { isLeftBehindByRewind, localData, refuseLocalPrimary } from './postgres/local-data.ts';
import { findPrimary, type Primary } from './postgres/primary.ts';
import { installSlots, type Replacement, rewind, takeBaseBackup } from './postgres/replace-data.ts';
import { expectRewindGrants } from './postgres/rewind-grants.ts';
import { asynchronousWarning, chooseStream, reserveSlot, type Stream } from './postgres/stream.ts';
import { untilStreaming } from './postgres/until-streaming.ts';
import { discardedText, stepText } from './rejoin-words.ts';
import type { StreamSettings } from './stream-settings.ts';

export interface RejoinOptions extends HostOptions {
  readonly rebuild: boolean;
}

type Possible = Exclude<Step, { kind: 'refused' }>;

const instead = {
  beside: 'it rejoins a member by itself, and patronictl reinit rebuilds one',
  manage: 'they rejoin a member by themselves, and slotkeeper reinit rebuilds one',
};

/** What a step runs after it has stopped the server or removed its data. */
const programsFor: Partial<Record<Possible['kind'], readonly Program[]>> = {
  rewind: ['pg_rewind', 'pg_controldata'],
  base_backup: ['pg_basebackup', 'pg_controldata'],
};

/** How long the command waits for the agent to verify the slots. */
const readyWithinMs = 20_000;
/** How long it waits for a file copy that the agent has begun. */
const copyWithinMs = 300_000;

export async function rejoin(options: RejoinOptions, terminal: Terminal): Promise<ExitCode> {
  const work = onHost(options, terminal, instead, (host) => rejoinOn(host, options, terminal));
  await unlessInterrupted(work, terminal, 'interrupted; run slotkeeper rejoin again to continue');
  return exitCodes.ok;
}

async function rejoinOn(host: Host, options: RejoinOptions, terminal: Terminal): Promise<void> {
  const { config, work, say } = host;
  const { name } = config;
  await refuseLocalPrimary(host);
  const primary = await findPrimary(host);
  const local = await localData(host, primary, options.rebuild);
  const step = chooseStep(local, options.rebuild);
  if (step.kind === 'refused') {
    const own = step.discarded === null ? '' : ` It has ${discardedText(step.discarded)}.`;
    throw new Error(`${name} needs a new base backup: ${step.why}.${own} Run slotkeeper rejoin --rebuild`);
  }
  for (const program of programsFor[step.kind] ?? []) expectInstalled(work, program);
  if (step.kind === 'rewind') await expectRewindGrants(host, primary);
  const replacesData = step.kind === 'base_backup' && step.replacesData;
  const isKeptAside = replacesData && (await expectRemovable(work));
  say(stepText(step, name, primary.name, isKeptAside));
  const hasData = local.kind === 'data' || local.kind === 'rewound';
  const stream = await chooseStream(host, primary, hasData ? await configured(host) : null);
  if (stream.refusal !== null)
    terminal.err(`slotkeeper: warning: ${primary.name} may not admit this standby: ${stream.refusal}`);
  const report = (slots: readonly SlotVerdict[] | null): void => {
    if (options.json) terminal.out(toJson(documentOf(host, primary, step, stream, options.dryRun, slots)));
  };
  if (options.dryRun) {
    say('Nothing was changed.');
    report(null);
    return;
  }
  const discardsData = step.kind === 'rewind' || (replacesData && !isKeptAside);
  if (discardsData && !options.force && !(await confirmed(terminal, 'Discard that, and continue?')))
    throw new Error(`${name} was not changed`);
  const display = progressDisplay(options.json ? { ...terminal, columns: null } : terminal);
  const discarded = 'discarded' in step ? step.discarded : null;
  const unlock = await excludeFileCopy(host);
  const settings = await follow(step, { host, primary, stream, discarded, show: display }, hasData).finally(unlock);
  await untilStreaming(host, primary, settings.primary_slot_name);
  say(`${name} streams from ${primary.name}.`);
  const warning = asynchronousWarning(settings, primary);
  if (warning !== null) terminal.err(`slotkeeper: warning: ${warning}`);
  if ((await namesIn(work.place.walSpool)).length > 0)
    terminal.err(`slotkeeper: warning: ${work.place.walSpool} holds WAL that this server had not archived`);
  const slots = await slotsOnceVerified(host, primary);
  if ((await untilStreaming(host, primary, settings.primary_slot_name)).replayPaused)
    throw new Error(`${name} receives WAL, but its replay is paused; slotkeeper status says what to do`);
  say(
    slots === null
      ? `The slots on ${name} are not verified yet; slotkeeper status says why.`
      : `${verdictsInWords(slots)}.`,
  );
  report(slots);
}

/** Waits for the end of the agent's file copy. No other begins until the result is called. */
async function excludeFileCopy({ config, work, say, stop }: Host): Promise<() => void> {
  const lock = (waitMs: number): ReturnType<typeof lockRestart> =>
    lockRestart(work.place.directory, config.name, waitMs, stop);
  let unlock = await lock(0);
  if (unlock !== null) return unlock;
  say('Waiting for the agent to finish copying slots.');
  unlock = await lock(copyWithinMs);
  if (unlock === null)
    throw new Error(`${config.name} was not changed, because its agent is still copying slots; see the agent's log`);
  return unlock;
}

/** Resolves to the settings with which the server streams. */
async function follow(step: Possible, replacement: Replacement, hadData: boolean): Promise<StreamSettings> {
  const { host, primary } = replacement;
  const { work, config } = host;
  const { directory } = work.place;
  const { control } = config.postgresql;
  let start = await howItStarts(work, control);
  let { settings } = replacement.stream;
  if (hadData) await reserveSlot(host, primary, settings.primary_slot_name);
  if (step.kind === 'rewind' || step.kind === 'base_backup') {
    const hasOwnFiles = hadData || (await keptLayout(work)) !== null || work.place.configDir !== directory.root;
    await replaceData(step.kind, replacement, hadData);
    if (!hasOwnFiles) await adoptConfiguration(host, primary);
    if (!hadData) {
      // An interrupted run has kept the server's own settings, which are back now. But `postgresql.auto.conf` may be the primary's.
      const own = await configured(host);
      const isCopied = !hasOwnFiles || (primary.conninfo !== '' && own.primary_conninfo === primary.conninfo);
      ({ settings } = await chooseStream(host, primary, own, isCopied));
      await reserveSlot(host, primary, settings.primary_slot_name);
    }
    if (start.kind === 'unknown') start = await howItStarts(work, control);
  }
  await writeSettings(host, { ...settings });
  if ((await postmasterPid(directory)) !== null) {
    await reloadPostmaster(directory);
    return settings;
  }
  await removeRecoveryTarget(host);
  await signalStandby(directory, await majorOf(work));
  await installSlots(host, primary);
  await startServer(host, start);
  return settings;
}

async function replaceData(how: 'rewind' | 'base_backup', replacement: Replacement, hadData: boolean): Promise<void> {
  const { host, primary } = replacement;
  const { work, config, say, stop } = host;
  const { directory } = work.place;
  // The server may have been promoted or started while the question was open.
  await refuseLocalPrimary(host);
  if (hadData) {
    await stopOnHost(work, config.postgresql.control, everything, stop);
    // After an interruption, the host must not start it as a second primary.
    if (!(await hasBeenStandby(directory.root))) await markPrimary(directory, await majorOf(work));
  }
  // Otherwise an agent that was killed in a file copy would start the server, even after an interrupted rewind.
  await clearStaging(directory);
  say(how === 'rewind' ? 'Rewinding.' : `Taking a base backup of ${primary.name}.`);
  await (how === 'rewind' ? rewind(replacement) : takeBaseBackup(replacement));
  if (how === 'rewind' && (await isLeftBehindByRewind(host, primary)))
    throw new Error(`${config.name} is rewound, but ${walIsGone}. Run slotkeeper rejoin --rebuild`);
}

/** A host without data has no configuration of its own to keep. */
async function adoptConfiguration(host: Host, primary: Primary): Promise<void> {
  const port = String(host.config.postgresql.listen.port);
  if ((await configured(host)).port !== port) await writeSettings(host, { port });
  host.say(`The configuration files are those of ${primary.name}; check listen_addresses and the certificates.`);
}

async function startServer({ work, config, say, stop }: Host, start: HostStart): Promise<void> {
  stop.throwIfAborted();
  say('Starting the server.');
  try {
    await startOnHost(work, config.postgresql.control, start);
  } catch (cause) {
    // A start command can give up on a server that is still replaying WAL.
    if ((await postmasterPid(work.place.directory)) !== null) return;
    const next = `${startText(start)}, then run slotkeeper rejoin again`;
    throw new Error(`${config.name} is prepared as a standby; ${next}. The command could not start it`, { cause });
  }
}

/** The agent's verdicts on the logical slots; null = it has not seen the new stream. */
async function slotsOnceVerified(host: Host, primary: Primary): Promise<readonly SlotVerdict[] | null> {
  const { name } = host.config;
  const following = (keys: ClusterKeys): Member | null => {
    const key = keys.members.get(name);
    const member = key?.session == null ? null : key.value;
    const isCurrent = member?.replicationState === 'streaming' && member.extras?.upstream === primary.name;
    return isCurrent && keys.status?.value?.extras?.timeline === primary.timeline ? member : null;
  };
  const keys = await host.awaitKeys(readyWithinMs, (seen) => {
    const member = following(seen);
    return member === null ? !seen.members.has(name) : unreadySlotsOf(seen, member).length === 0;
  });
  const member = following(keys);
  return member === null ? null : [...member.slots.values()].filter(({ type }) => type === 'logical');
}

function documentOf(
  { config }: Host,
  primary: Primary,
  step: Possible,
  stream: Stream,
  isDryRun: boolean,
  slots: readonly SlotVerdict[] | null,
): object {
  return {
    member: config.name,
    primary: primary.name,
    action: step.kind,
    discarded: 'discarded' in step ? step.discarded : null,
    physical_slot: stream.settings.primary_slot_name,
    dry_run: isDryRun,
    slots:
      slots?.map(({ slot, verdict }) => ({
        slot,
        verdict: verdict.kind,
        reason: verdict.kind === 'ready' ? null : sentenceOf(verdict.reason),
      })) ?? null,
  };
}
