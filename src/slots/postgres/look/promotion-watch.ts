import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { equal } from '../../../base/equal.ts';
import type { PromotionObstacle } from '../../../domain/promotion-obstacle.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { isTemplateName } from '../../../domain/template.ts';
import { majorOf } from '../../../domain/version.ts';
import { standbyMinimumsIn } from '../../../postgres/files/control-data.ts';
import type { DataDirectory } from '../../../postgres/files/data-directory.ts';
import { nullWhenMissing } from '../../../postgres/files/durable-file.ts';
import { recoverySettings, recoveryTargets } from '../sql/recovery-settings.ts';
import { type CatalogAccess, type Findings, together, watchCatalogs } from './catalog-watch.ts';
import { type Latest, NotPossible, occasionally, type Pace } from './occasional.ts';
import { mayBeHidden, outsideObstacles } from './outside-files.ts';
import { diskObstacles, fileObstacles } from './promotion-files.ts';

type Settings = ReadonlyMap<string, string>;

interface Checked extends Findings {
  readonly round: number;
  readonly startedAtWallMs: number;
  /** The settings stay valid until the server reads its configuration again. */
  readonly configReadAt: number | undefined;
  readonly settings: Settings;
  readonly lasting: readonly PromotionObstacle[];
  /** The last findings that two rounds agreed on, unless a later round has found nothing. */
  readonly confirmed: readonly PromotionObstacle[];
}

const everyMs = 30_000;
/** Without the first result, an agent that has just started would report an unfit standby as sound. */
const firstAwaitedMs = 1_000;

/** Returns a function that tells what stands in the way of a standby's promotion (S2.28). A result ends with the run of the server. */
export function watchPromotion(
  directory: DataDirectory | null,
  access: CatalogAccess,
  pace: Pace,
  signal: AbortSignal,
): (look: ServerLook) => Promise<Latest<Pick<ServerLook, 'promotionObstacles'>>> {
  const latest = occasionally<Checked>('promotion', pace, everyMs, firstAwaitedMs);
  const catalogObstacles = watchCatalogs(access, pace.clock, signal);
  let doubts = 0;

  const check = async (look: ServerLook, before: Checked | null): Promise<Checked> => {
    if (directory === null || (await stat(directory.root).catch(nullWhenMissing)) === null)
      throw new NotPossible('the data directory is not visible to this process');
    const { configReadAtWallMs: configReadAt, startedAtWallMs } = look;
    const isKnown = before !== null && before.configReadAt === configReadAt;
    const settings = isKnown ? before.settings : await access.ask(recoverySettings(), signal);
    const round = before?.round ?? 0;
    const ofFiles = await fileObstacles(directory, look, round);
    const [first] = ofFiles;
    if (first?.kind === 'missing' && (await mayBeHidden(directory, first.path)))
      throw new NotPossible(`${first.path} is a link to a folder that this process cannot see`);
    const [lasting, outside] = await Promise.all([
      lastingObstacles(directory, look, settings),
      outsideObstacles(directory, settings, majorOf(look.versionNum)),
    ]).catch((error: unknown) => {
      // The unusable file explains the error.
      if (ofFiles.length === 0) throw error;
      return [[], { found: [] }] as const;
    });
    const inside = ofFiles.length > 0 ? { found: ofFiles } : await catalogObstacles(databasesIn(look), configReadAt);
    const findings = together([outside, inside]);
    const { found } = findings;
    // A file can go because its slot was dropped or its catalog rewritten since the look, so the next round comes at once.
    // A command has only one.
    const isInDoubt = before !== null && found.length > 0 && !equal(subjectsOf(found), subjectsOf(before.found));
    if (isInDoubt || findings.isPartial === true) doubts += 1;
    return {
      ...findings,
      round: found.length === 0 ? round + 1 : round,
      startedAtWallMs,
      configReadAt,
      settings,
      lasting,
      confirmed: isInDoubt ? before.confirmed : found,
    };
  };

  return async (look) => {
    const inputs = [look.configReadAtWallMs, look.replayPaused, look.walFreeBytes === 0n, doubts].join();
    const { result, unmade } = await latest(inputs, (before) => check(look, before));
    if (result?.startedAtWallMs !== look.startedAtWallMs) return { result: null, unmade };
    const { lasting, confirmed, unchecked: why } = result;
    const cause = result.keepsFailing === true ? 'keeps_failing' : 'not_possible';
    return {
      result: { promotionObstacles: [...lasting, ...confirmed] },
      unmade: why === undefined || unmade.length > 0 ? unmade : [{ subject: 'promotion', cause, why }],
    };
  };
}

async function lastingObstacles(
  directory: DataDirectory,
  look: ServerLook,
  settings: Settings,
): Promise<readonly PromotionObstacle[]> {
  return [
    ...(look.replayPaused ? await limitObstacles(directory, look, settings) : []),
    ...targetObstacles(look, settings),
    ...(await diskObstacles(directory, look)),
  ];
}

/** A promotion ends a pause that somebody has asked for, but not one at a record that requires higher limits. */
async function limitObstacles(
  { root }: DataDirectory,
  { versionNum }: ServerLook,
  settings: Settings,
): Promise<readonly PromotionObstacle[]> {
  const minimums = standbyMinimumsIn(await readFile(join(root, 'global', 'pg_control')), majorOf(versionNum));
  return [...minimums].flatMap(([setting, needed]): readonly PromotionObstacle[] => {
    const value = Number(settings.get(setting));
    return value < needed ? [{ kind: 'limit', setting, value, needed }] : [];
  });
}

/** From PostgreSQL 13 on, recovery that ends before its target is fatal. */
function targetObstacles(
  { versionNum, replayPaused: isPaused }: ServerLook,
  settings: Settings,
): readonly PromotionObstacle[] {
  const set = isPaused || majorOf(versionNum) >= 13 ? recoveryTargets.filter((name) => settings.has(name)) : [];
  return set.map((setting) => ({ kind: 'recovery_target', setting, isPaused }));
}

/** The server may word one fault differently each time. */
function subjectsOf(found: readonly PromotionObstacle[]): readonly unknown[] {
  return found.map((obstacle) => (obstacle.kind === 'catalogs' ? obstacle.database : obstacle));
}

/** The databases of the consumers. Each further one delays their checks. Only a superuser can open all their catalogs. */
export function databasesIn({ slots, privileges }: ServerLook): readonly string[] {
  if (!privileges.superuser) return [];
  const used = slots.flatMap((slot) =>
    slot.type === 'logical' && !slot.temporary && !isTemplateName(slot.name) ? slot.database : [],
  );
  return [...new Set(used)].sort();
}
