import { resolve } from 'node:path';
import { managedServerSettings } from '../../agent/ports.ts';
import { describeError } from '../../base/errors.ts';
import { configIn } from '../../cluster/config.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { textOf } from '../../domain/hints/hint.ts';
import { copyStartEnvironment } from '../../manage/postgres/conf/kept-environment.ts';
import { workOn } from '../../manage/postgres/conf/work-on.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import { type StartEnvironment, startEnvironmentOf } from '../../postgres/control/start-environment.ts';
import { postmasterPid } from '../../postgres/files/data-directory.ts';
import { freeBytesAt } from '../../postgres/files/free-space.ts';
import type { AgentFileOptions } from '../agent.ts';
import type { ClusterReading } from '../cluster.ts';
import { bootUnitFinding, bootUnits } from '../doctor/boot-units.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { UsageError } from '../failure.ts';
import { confirmed } from '../terminal/confirmation.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { HeldLead } from './held-lead.ts';
import { findingsOf } from './postgres/findings.ts';
import { keepWaitingForStandbys } from './postgres/new-cluster.ts';
import { openServer } from './postgres/open-server.ts';
import { type Programs, programsIn } from './postgres/programs.ts';
import {
  expectMadeFor,
  forgetUpgrade,
  formerNote,
  type UpgradeNote,
  writeUpgradeNote,
} from './postgres/upgrade-note.ts';
import * as steps from './postgres/upgrade.ts';
import { withoutTrace } from './postgres/without-trace.ts';
import { keysOfCluster, settle, transferScope } from './upgrade-keys.ts';
import { withUpgradeProgress } from './upgrade-progress.ts';
import { holdData, insteadOfAgent, onUpgradeScene, type UpgradeScene, workAt } from './upgrade-scene.ts';
import { restartOldServer, type Works, worksOf } from './upgrade-undo.ts';
import { checkLines, newDataDir, nextSteps } from './upgrade-words.ts';

const { claim, closeForGood, discard, lookAtOriginal, prepare, release, upgradeData } = steps;
type LookedAt = steps.LookedAt;

export interface UpgradeCommandOptions extends AgentFileOptions {
  /** The new major version. */
  readonly to: number;
  /** Its programs; null = where packages put them. */
  readonly binDir: string | null;
  /** The directory for the new data; null = beside the old one. */
  readonly dataDir: string | null;
  /** The directory for its WAL; null = in the data directory. */
  readonly walDir: string | null;
  /** The new cluster shares the blocks of the old one, if the file system supports that. */
  readonly clone: boolean;
  readonly jobs: number;
  readonly drainSeconds: number;
  readonly dryRun: boolean;
  /** Without asking. */
  readonly force: boolean;
}

/** `slotkeeper upgrade`: the leader's data becomes that of a new major version, with every slot. */
export function upgrade(options: UpgradeCommandOptions, terminal: Terminal): Promise<ExitCode> {
  return onUpgradeScene(options, terminal, async (scene) => {
    const { stage, note } = scene;
    if (stage === 'elsewhere') throw new Error('the scope now belongs to another cluster; nothing was upgraded');
    if (stage === 'turned_back')
      throw new Error(
        'the scope belongs to the old cluster again, but the new one has been used; run slotkeeper upgrade --undo first',
      );
    if (stage === 'changed_over' && note !== null && note.old.dataDir === resolve(scene.config.postgresql.dataDir)) {
      await expectMadeFor(note, options.to);
      if (options.dryRun)
        throw new Error(
          'the scope already belongs to the new cluster; run the same command without --dry-run to finish',
        );
      return finish(scene, note, options.to, terminal);
    }
    const programs = await programsIn(options.binDir, options.to, terminal.stop);
    return options.dryRun ? dryRun(scene, programs, options, terminal) : run(scene, programs, options, terminal);
  });
}

async function dryRun(
  { config, reading, stage }: UpgradeScene,
  programs: Programs,
  options: UpgradeCommandOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  if (stage === 'broken_off') throw new Error('an upgrade was interrupted; run slotkeeper upgrade --undo first');
  expectLeader(config.name, reading.keys, leaderName(reading.keys));
  const { old, target } = await works(config, programs, options);
  const original = await check(old, target, programs, options, terminal);
  if (original === null) return exitCodes.failure;
  const { root } = target.place.directory;
  const how = howOf(options, programs);
  await withoutTrace(root, how.walDir, async () => {
    await holdData(config, root);
    await claim(target);
    try {
      const refused = await prepare(old, target, original, how, terminal.stop);
      for (const line of checkLines(refused)) terminal.out(line);
    } finally {
      await discard(target, null);
    }
  });
  terminal.out('Success: the cluster can be upgraded. Nothing was changed.');
  return exitCodes.ok;
}

async function run(
  scene: UpgradeScene,
  programs: Programs,
  options: UpgradeCommandOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const { config, reading, stage, note } = scene;
  const { keys } = reading;
  expectLeader(config.name, keys, leaderName(keys) ?? keys.terms?.value?.at(-1)?.leader ?? null);
  if (configIn(keys)?.pause !== true)
    throw new Error('first run slotkeeper pause --wait; then stop the agent of this member, and try again');
  const { old, target } = await works(config, programs, options);
  const dataDirs = [old.place.directory.root, target.place.directory.root];
  return insteadOfAgent(scene, dataDirs, terminal, async (lead) => {
    if (stage === 'broken_off' && note !== null) {
      terminal.out('An upgrade was interrupted. Restoring the old server first.');
      await restartOldServer(await worksOf(scene, note), note, lead, null, terminal);
    }
    const original = await check(old, target, programs, options, terminal);
    if (original === null) return exitCodes.failure;
    const question =
      'Clients cannot write until the upgrade is finished, and no other member can take over. Upgrade now?';
    if (!options.force && !(await confirmed(terminal, question))) return exitCodes.failure;
    const { binDir, systemIdentifier: identifier } = original.server;
    const begun: UpgradeNote = {
      old: { dataDir: old.place.directory.root, binDir, identifier },
      new: { dataDir: target.place.directory.root, binDir: programs.binDir, identifier: null, isOpen: false },
      keys: await keysOfCluster(reading, terminal.stop),
      former: note === null ? null : await formerNote(old.place.directory.root),
    };
    await claim(target);
    await writeUpgradeNote(begun, old.user);
    terminal.out('- create an empty cluster of the new version, and check compatibility with pg_upgrade');
    const refused = await prepare(old, target, original, howOf(options, programs), terminal.stop).catch(
      async (error: unknown) => {
        await discard(target, null);
        await forgetUpgrade(begun, old.user);
        throw error;
      },
    );
    for (const line of checkLines(refused)) terminal.out(line);
    const done = await switchToNewCluster({ old, made: target }, original, begun, lead, reading, options, terminal);
    for (const line of nextSteps(config, done, options.to, keys)) terminal.out(line);
    return exitCodes.ok;
  });
}

function modeOf(clone: boolean): 'clone' | 'copy' {
  return clone ? 'clone' : 'copy';
}

function howOf({ jobs, clone, walDir }: UpgradeCommandOptions, { binDir, major }: Programs) {
  return { jobs, binDir, major, mode: modeOf(clone), walDir: walDir === null ? null : resolve(walDir) };
}

/** The part during which nobody can write. If it fails, the old server is started again. Resolves to the final note. */
async function switchToNewCluster(
  { old, made }: Works,
  original: LookedAt,
  begun: UpgradeNote,
  lead: HeldLead,
  reading: ClusterReading,
  { jobs, clone, drainSeconds }: UpgradeCommandOptions,
  terminal: Terminal,
): Promise<UpgradeNote> {
  const tell = (step: string): void => terminal.out(`- ${step}`);
  const watched = {
    member: old.settings.member,
    from: begun.old.dataDir,
    to: begun.new.dataDir,
    lead,
    reading,
    terminal,
  };
  const watch = <T>(step: () => Promise<T>): Promise<T> => withUpgradeProgress(watched, step);
  const how = { binDir: begun.new.binDir, jobs, mode: modeOf(clone), drainMs: drainSeconds * 1_000, tell, watch };
  let note = begun;
  const { synchronousMode = false, synchronousModeStrict = false } = configIn(reading.keys)?.lead ?? {};
  const pid = await postmasterPid(old.place.directory);
  const like = pid === null ? null : await startEnvironmentOf(pid);
  terminal.out(
    `(if this host is lost meanwhile, delete ${reading.names.leader} in Consul and run slotkeeper resume, so that another member takes over)`,
  );
  try {
    const identifier = await upgradeData(old, made, original, how, terminal.stop);
    note = { ...begun, new: { ...begun.new, identifier } };
    await writeUpgradeNote(note, old.user);
    // If the synchronous mode is not strict, commits do not wait when there is no standby.
    if (!synchronousMode || synchronousModeStrict)
      await keepWaitingForStandbys(made.place.directory, original.settings);
    await release(made);
    tell('assign the scope to the new cluster in Consul');
    if (!(await lead.isUnbroken())) throw new Error('another member has been the leader in the meantime');
    const change = { from: begun.old.identifier, to: identifier, keys: {}, session: lead.session() };
    await transferScope(reading, change, terminal).catch(async (error: unknown) => {
      if ((await settle(reading, change)) === change.from) throw error;
    });
  } catch (error) {
    terminal.err(`The upgrade failed; restoring the old server: ${describeError(error)}`);
    await restartOldServer({ old, made }, note, lead, like, terminal);
    throw error;
  }
  tell('start the new server');
  await openNew({ old, made }, note, like);
  return note;
}

async function openNew({ old, made }: Works, note: UpgradeNote, like: StartEnvironment | null): Promise<void> {
  await copyStartEnvironment(old, made);
  // From now on the new cluster may have data that is nowhere else.
  await writeUpgradeNote({ ...note, new: { ...note.new, isOpen: true } }, made.user);
  await openServer(made, like, never).catch((cause: unknown) => {
    const what =
      'the new server does not start. Fix the cause and run the same command again, or run slotkeeper upgrade --undo';
    throw new Error(what, { cause });
  });
}

/** For steps that must not be interrupted. */
const never = new AbortController().signal;

/** Completes an upgrade that was interrupted after the scope had passed to the new cluster. */
async function finish(scene: UpgradeScene, note: UpgradeNote, major: number, terminal: Terminal): Promise<ExitCode> {
  await insteadOfAgent(scene, [note.old.dataDir, note.new.dataDir], terminal, async (lead) => {
    if (!(await lead.isUnbroken()))
      throw new Error('another member has been the leader of the new cluster; start the agent of this member');
    const both = await worksOf(scene, note);
    // The distribution's unit may have started the old server, for example after a reboot. It would occupy the port.
    if ((await postmasterPid(both.old.place.directory)) !== null) await closeForGood(both.old);
    await openNew(both, note, null);
  });
  for (const line of nextSteps(scene.config, note, major, scene.reading.keys)) terminal.out(line);
  return exitCodes.ok;
}

async function works(
  config: AgentConfig,
  { binDir }: Programs,
  { dataDir, to }: UpgradeCommandOptions,
): Promise<{ readonly old: ManagedContext; readonly target: ManagedContext }> {
  const own = managedServerSettings(config);
  if (own === null) throw new Error('slotkeeper does not manage this server');
  const old = await workOn(own);
  const target = await workAt(config, { dataDir: resolve(dataDir ?? newDataDir(own.dataDir, to)), binDir });
  const [from, into] = [old, target].map(({ place }) => `${place.directory.root}/`);
  if (from?.startsWith(into ?? '') === true || into?.startsWith(from ?? '') === true)
    throw new UsageError(`--data-dir must be a directory outside ${from ?? ''}, not ${into ?? ''}`);
  return { old, target: { ...target, user: old.user } };
}

function expectLeader(name: string, keys: ClusterKeys, leader: string | null): void {
  if ((configIn(keys)?.lead.standbyCluster ?? null) !== null)
    throw new Error('this is a standby cluster; upgrade the cluster that it follows, then rebuild this one');
  if (leader !== name)
    throw new Error(`the upgrade must run on the leader's host, and ${leader ?? 'no member'} is the leader`);
}

/** Shows what prevents the upgrade; null = something must be repaired first. */
async function check(
  old: ManagedContext,
  target: ManagedContext,
  { major: foundMajor }: Programs,
  { to: major, clone, walDir }: UpgradeCommandOptions,
  terminal: Terminal,
): Promise<LookedAt | null> {
  const original = await lookAtOriginal(old, terminal.stop);
  const freeBytes = await freeBytesAt(target.place.directory.root);
  const walFreeBytes = walDir === null ? freeBytes : await freeBytesAt(resolve(walDir));
  const findings = findingsOf({ ...original, major, foundMajor, freeBytes, walFreeBytes, isCopy: !clone, walDir });
  for (const { severity, what, fix } of findings) terminal.out(`${severity.toUpperCase()}: ${what} [${fix}]`);
  for (const unit of await bootUnits(old.place.directory.root)) {
    const { fix } = bootUnitFinding(old.settings.member, unit);
    terminal.out(`WARNING: ${unit} starts the old server at boot, even in place of the new one [${textOf(fix)}]`);
  }
  return findings.some(({ severity }) => severity === 'error') ? null : original;
}
