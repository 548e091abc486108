import { lstat, readFile } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import { equal } from '../../base/equal.ts';
import type { PromotionObstacle } from '../../domain/promotion-obstacle.ts';
import type { ServerLook } from '../../domain/server.ts';
import { majorOf } from '../../domain/version.ts';
import { isSameFile } from '../../process/same-file.ts';
import type { Pool } from '../connection/pool.ts';
import { variablesOf } from '../control/start-environment.ts';
import { standbyMinimumsIn } from '../files/control-data.ts';
import type { DataDirectory } from '../files/data-directory.ts';
import { isMissing } from '../files/durable-file.ts';
import { diskObstacles, fileObstacles } from '../files/promotion-files.ts';
import { findServer } from '../files/server-processes.ts';
import { ServerError } from '../port.ts';
import type { Ask } from '../required-version.ts';
import { openCatalogs } from '../sql/open-catalogs.ts';
import { recoveryCommands, recoverySettings, recoveryTargets } from '../sql/recovery-settings.ts';
import { occasionally, type Pace } from './occasional.ts';

type Settings = ReadonlyMap<string, string>;

interface Checked {
  readonly round: number;
  readonly startedAtWallMs: number;
  /** The settings stay valid until the server reads its configuration again. */
  readonly configReadAt: number | undefined;
  readonly settings: Settings;
  readonly found: readonly PromotionObstacle[];
  /** Without those that a single round cannot confirm. */
  readonly obstacles: readonly PromotionObstacle[];
}

const everyMs = 20_000;

/**
 * Returns a function that tells what stands in the way of a standby's promotion (S2.28). Null = it was not checked in this run
 * of the server: not yet, or the agent has no access to the data directory.
 */
export function watchPromotion(
  directory: DataDirectory,
  { ask, run }: { readonly ask: Ask; readonly run: Pool['run'] },
  pace: Pace,
  signal: AbortSignal,
): (look: ServerLook) => Promise<readonly PromotionObstacle[] | null> {
  const latest = occasionally<Checked>(pace, everyMs);
  let doubts = 0;
  return async (look) => {
    const { configReadAtWallMs: configReadAt, startedAtWallMs, replayPaused, walFreeBytes } = look;
    const checked = await latest([configReadAt, replayPaused, walFreeBytes === 0n, doubts].join(), async (before) => {
      const isKnown = before !== null && before.configReadAt === configReadAt;
      const settings = isKnown ? before.settings : await ask(recoverySettings(), signal);
      const round = before?.round ?? 0;
      const lasting = [
        ...(replayPaused ? await replayObstacles(directory, look, settings) : []),
        ...(await commandObstacles(directory, settings)),
        ...(await diskObstacles(directory, look)),
      ];
      const ofFiles = await fileObstacles(directory, look, round);
      const found = ofFiles.length > 0 ? ofFiles : await catalogObstacles(run, look, before, signal);
      // A file can go because its slot was dropped or its catalog rewritten since the look, so the next round comes at once.
      // A command has only one.
      const isConfirmed = before === null || equal(found, before.found);
      if (found.length > 0 && !isConfirmed) doubts += 1;
      const obstacles = [...lasting, ...(isConfirmed ? found : [])];
      return { round: round + Number(found.length === 0), startedAtWallMs, configReadAt, settings, found, obstacles };
    });
    return checked?.startedAtWallMs === startedAtWallMs ? checked.obstacles : null;
  };
}

/** A promotion ends a pause that somebody has asked for. It does not get past these two. */
async function replayObstacles(
  { root }: DataDirectory,
  { versionNum }: ServerLook,
  settings: Settings,
): Promise<readonly PromotionObstacle[]> {
  const minimums = standbyMinimumsIn(await readFile(join(root, 'global', 'pg_control')), majorOf(versionNum));
  return [
    ...[...minimums].flatMap(([setting, needed]): readonly PromotionObstacle[] => {
      const value = Number(settings.get(setting));
      return value < needed ? [{ kind: 'limit', setting, value, needed }] : [];
    }),
    ...recoveryTargets
      .filter((name) => settings.has(name))
      .map((setting) => ({ kind: 'recovery_target', setting }) as const),
  ];
}

/** The first word of a command whose exit status is that of this program, if the shell cannot run it. */
const programPattern = /^\s*([\w./+-]+)(?:\s[^|;\n]*)?$/;
const shellWords =
  /^(\.|case|cd|command|echo|eval|exec|exit|export|false|for|if|printf|set|source|test|true|ulimit|umask|unset|until|while)$/;

/** The server can have another PATH and other mounts than the agent. In another container, even its links lead elsewhere. */
async function commandObstacles({ root }: DataDirectory, settings: Settings): Promise<readonly PromotionObstacle[]> {
  const used = recoveryCommands.flatMap((setting) => {
    const program = programPattern.exec(settings.get(setting) ?? '')?.[1];
    return program === undefined || shellWords.test(program) ? [] : [{ kind: 'command', setting, program } as const];
  });
  const pid = used.length === 0 ? undefined : (await findServer(root)).postmaster?.pid;
  const variables = pid === undefined ? null : await variablesOf(pid);
  if (variables === null || !(await isSameFile(`/proc/${pid}/root`, '/').catch(() => false))) return [];
  const mayExecute = (path: string): Promise<boolean> =>
    lstat(`/proc/${pid}/${isAbsolute(path) ? 'root' : 'cwd'}/${path}`).then(
      ({ mode }) => (mode & 0o111) !== 0,
      (error: unknown) => !isMissing(error),
    );
  const obstacles: PromotionObstacle[] = [];
  for (const command of used) {
    const { program } = command;
    const places = program.includes('/')
      ? [program]
      : variables['PATH']?.split(delimiter).map((folder) => join(folder, program));
    if (places !== undefined && !(await Promise.all(places.map(mayExecute))).includes(true)) obstacles.push(command);
  }
  return obstacles;
}

/** Each round checks one of the databases that have slots, and the one that has failed until it passes. */
async function catalogObstacles(
  run: Pool['run'],
  { slots, privileges }: ServerLook,
  before: Checked | null,
  signal: AbortSignal,
): Promise<readonly PromotionObstacle[]> {
  const used = new Set(slots.flatMap((slot) => (slot.type === 'logical' && !slot.temporary ? slot.database : [])));
  const failed = before?.found.flatMap((obstacle) => (obstacle.kind === 'catalogs' ? obstacle.database : [])) ?? [];
  const database = failed.find((name) => used.has(name)) ?? [...used].sort()[(before?.round ?? 0) % used.size];
  if (database === undefined || !privileges.superuser) return [];
  return run(database, openCatalogs(), signal).then(
    () => [],
    (error: unknown) => (isAboutFiles(error) ? [{ kind: 'catalogs', database, message: error.message }] : []),
  );
}

/** By its SQLSTATE: a system error, damaged data, a file's permissions or type, or an invalid database directory. */
function isAboutFiles(error: unknown): error is ServerError {
  return error instanceof ServerError && /^(58|XX|42501|42809|22023)/.test(error.sqlstate ?? '');
}
