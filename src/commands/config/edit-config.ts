import { promotesItself } from '../../cluster/members.ts';
import { errorsOfChange } from '../../config/change-errors.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import { isMap } from '../../config/field.ts';
import { setInConfig } from '../../config/patch.ts';
import {
  isEmptyConfig,
  removalsWith,
  slotKeyObstacle,
  slotsRemovedAt,
  slotsRemovedBy,
  withoutNullDeclarations,
} from '../../config/slot-removal.ts';
import { readBounded } from '../../config/source.ts';
import { readYaml } from '../../config/yaml-document.ts';
import { clusterTyping } from '../../config/yaml/typing.ts';
import type { TxnOperation } from '../../consul/port.ts';
import { removalOperations } from '../../consul/removals.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { excesses, maxConfigBytes, maxConfigDepth } from '../../domain/config-limits.ts';
import type { Problem } from '../../domain/problem.ts';
import { withCluster, type ClusterReading } from '../cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { diffLines } from '../terminal/diff.ts';
import { editText } from '../terminal/editor.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { ConfigurationError, mistakes, problemLines, UsageError } from '../failure.ts';
import { removalNotices } from './removal-notice.ts';
import { configText } from './show-config.ts';
import { paint } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { waitForKeys } from '../waiting.ts';
import { patchConfigDocument, readConfigDocument, writeObstacle } from '../../domain/config-document.ts';

export interface EditOptions extends AccessOptions {
  /** `path=value`, the value in YAML; null takes a setting away. */
  readonly set: readonly string[];
  /** The same below `postgresql.parameters`. */
  readonly pg: readonly string[];
  /** A file (`-` = standard input) that is laid over the configuration; null = none. */
  readonly apply: string | null;
  /** A file that replaces the configuration. */
  readonly replace: string | null;
  /** Write without asking. */
  readonly force: boolean;
  readonly quiet: boolean;
}

type Config = Readonly<Record<string, unknown>>;

interface Edit {
  readonly after: Config;
  /** The slots that were set to null. */
  readonly nulled: readonly string[];
}

/**
 * `slotkeeper edit-config`: changes the cluster configuration. What would be wrong is refused with everything that is
 * wrong with it, and what somebody else changed meanwhile is not overwritten.
 */
export function editConfig(options: EditOptions, terminal: Terminal): Promise<ExitCode> {
  const reader = options.replace === null ? withConfigured : withCluster;
  return reader(options, terminal, async (reading) => {
    if (options.replace === null) refuseLost(reading);
    const present = readConfigDocument(reading.config?.value ?? '{}');
    const before = 'error' in present ? null : present.document;
    const isScripted = options.replace !== null || options.apply !== null || options.set.length + options.pg.length > 0;
    // A configuration that is not even JSON can be edited as a text, or replaced, but not changed in parts.
    if ('error' in present && isScripted && options.replace === null) {
      throw new ConfigurationError(`the current configuration ${present.error}; use --replace`, []);
    }
    const put = (edit: Edit) => changeConfig(reading, { before, ...edit }, options, terminal);
    if (isScripted) return put(await scripted(before ?? {}, reading.keys, options, terminal));
    const ended = await editText(textOf(before, reading), terminal, (text) =>
      put({ after: replacement(fromYaml(text, 'the edited text', terminal), 'the edited text'), nulled: [] }),
    );
    if (ended === null && !options.quiet) terminal.out('Not changed');
    return ended ?? exitCodes.ok;
  });
}

/** The text that is shown and edited. Invalid JSON is shown unchanged. */
function textOf(before: Config | null, { config }: ClusterReading): string {
  return before === null ? (config?.value ?? '') : configText(before);
}

/** Shows the difference, refuses mistakes, asks for confirmation, and writes. */
async function changeConfig(
  reading: ClusterReading,
  { before, after, nulled }: Edit & { readonly before: Config | null },
  { quiet, force }: EditOptions,
  terminal: Terminal,
): Promise<ExitCode> {
  const excess = writeObstacle(after);
  if (excess !== null) throw new ConfigurationError(`the new configuration ${excess}; nothing was written`, []);
  const changed = JSON.stringify(after);
  const { config, problems } = decodeDynamicConfig(changed, reading.reader);
  const change = { before: before ?? {}, after, decoded: config, nulled };
  const obstacle = slotKeyObstacle(reading.keys, reading.names.config, change);
  if (obstacle !== null) throw new ConfigurationError(`nothing was written: ${obstacle}`, []);
  const removed = [...removalsWith(reading.keys, config, nulled).keys()].filter((name) => nulled.includes(name));
  if (removed.length === 0 && reading.config !== null && before !== null && JSON.stringify(before) === changed) {
    if (!quiet) terminal.out('Not changed');
    return exitCodes.ok;
  }
  if (!quiet) {
    for (const { mark, text } of diffLines(textOf(before, reading), configText(after))) {
      terminal.out(mark === ' ' ? `  ${text}` : paint(`${mark} ${text}`, mark === '+' ? 'green' : 'red', terminal));
    }
  }
  refuseMistakes(errorsOfChange(reading.config?.value ?? null, { config, problems }, reading.reader));
  for (const line of problemLines(problems)) terminal.err(line);
  for (const line of config === null ? [] : removalNotices(reading.keys, config, removed)) {
    if (quiet) terminal.err(line);
    else terminal.out(line);
  }
  const { scope } = reading.access;
  if (reading.isNew) terminal.err(`Consul returned no keys of the cluster ${scope}; this is its first configuration`);
  if (!force && !(await confirmed(terminal, 'Apply these changes?'))) return exitCodes.failure;
  await writeConfig(reading, changed, terminal.stop, removed);
  terminal.out('Configuration changed');
  return exitCodes.ok;
}

/** Replace, then apply, then the single settings, each over the one before, as patronictl does. */
async function scripted(before: Config, keys: ClusterKeys, options: EditOptions, terminal: Terminal): Promise<Edit> {
  if (options.replace === '-' && options.apply === '-') throw new UsageError('standard input can be read only once');
  const fileOf = async (path: string): Promise<Config> =>
    fromYaml(
      path === '-' ? await terminal.readInput(maxConfigBytes) : await readBounded(path),
      path === '-' ? 'the input' : path,
      terminal,
    );
  let config =
    options.replace === null
      ? before
      : patchConfigDocument(
          {},
          replacement(await fileOf(options.replace), options.replace === '-' ? 'the input' : options.replace),
        );
  const nulled: string[] = [];
  if (options.apply !== null) {
    const patch = await fileOf(options.apply);
    nulled.push(...slotsRemovedBy(config, patch));
    config = withoutNullDeclarations(patchConfigDocument(config, patch), nulled, keys);
  }
  for (const pair of [...options.set, ...options.pg.map((it) => `postgresql.parameters.${it.trimStart()}`)]) {
    const { path, value } = settingOf(pair, terminal);
    if (value === null) nulled.push(...slotsRemovedAt(config, path));
    config = setInConfig(config, path, value);
  }
  return { after: config, nulled };
}

/** An empty replacement is usually the output of a command that failed. */
function replacement(config: Config, what: string): Config {
  if (!isEmptyConfig(config)) return config;
  throw new ConfigurationError(
    `${what} is empty, and a replacement needs at least one setting; nothing was written. To remove a setting, use --set NAME=null`,
    [],
  );
}

function settingOf(pair: string, terminal: Terminal): { readonly path: string; readonly value: unknown } {
  const equals = pair.indexOf('=');
  const path = pair.slice(0, Math.max(0, equals)).trim();
  const keys = path.split('.');
  if (keys.length > maxConfigDepth) throw new UsageError(`the path of --set ${excesses.depth}`);
  if (keys.some((key) => key === '')) throw new UsageError(`--set takes path=value, not "${pair}"`);
  const document = readYaml(pair.slice(equals + 1), (inner) => clusterTyping([...keys, ...inner]));
  if ('problems' in document)
    throw new UsageError(`the value for ${path} is not YAML: ${document.problems[0]?.what ?? ''}`);
  for (const line of problemLines(document.warnings)) terminal.err(line);
  return { path, value: document.value ?? null };
}

function fromYaml(source: string, what: string, terminal: Terminal): Config {
  const document = readYaml(source);
  if ('problems' in document)
    throw new ConfigurationError(`${what} cannot be read as YAML; nothing was written`, document.problems);
  for (const line of problemLines(document.warnings)) terminal.err(line);
  const value = document.value ?? {};
  if (!isMap(value)) throw new ConfigurationError(`${what} is not an object; nothing was written`, []);
  return value;
}

function refuseMistakes(errors: readonly Problem[]): void {
  if (errors.length === 0) return;
  throw new ConfigurationError(`the new configuration has ${mistakes(errors)}; nothing was written`, errors);
}

const leadersKeyMs = 10_000;

/** Like `withCluster`, but first waits for a leader that is about to write the key `config`, as after a bootstrap. */
export async function withConfigured<T>(
  options: AccessOptions,
  terminal: Terminal,
  use: (reading: ClusterReading) => T | Promise<T>,
): Promise<T> {
  const first = await withCluster(options, terminal, async (reading) => {
    if (!reading.isConfigLost || !promotesItself(reading.keys)) return { result: await use(reading) };
    return waitForKeys(reading, leadersKeyMs, terminal.stop, ({ config }) => ({
      isEnough: config !== null,
      seen: null,
    }));
  });
  return first === null ? withCluster(options, terminal, use) : first.result;
}

/**
 * If Consul has lost the configuration, a change would become the whole of it. The leader would then not restore the
 * rest, such as `standby_cluster`, and two sites could accept writes.
 */
function refuseLost({ isConfigLost, access }: Pick<ClusterReading, 'isConfigLost' | 'access'>): void {
  if (!isConfigLost) return;
  throw new Error(
    `Consul has no configuration for ${access.scope}, and a change would replace all of the lost one; nothing was written. With ` +
      'ha: manage or Patroni, the next leader restores the key. Otherwise write a complete configuration with ' +
      'slotkeeper edit-config --replace FILE; slotkeeper show-config prints the values that a running agent remembers',
  );
}

/** The configuration in Consul, of which parts are to change. Throws if it is lost or not an object. */
export function presentConfig(reading: Pick<ClusterReading, 'config' | 'isConfigLost' | 'access'>): Config {
  refuseLost(reading);
  const read = readConfigDocument(reading.config?.value ?? '{}');
  if ('document' in read) return read.document;
  throw new ConfigurationError(`the cluster configuration ${read.error}; correct it with slotkeeper edit-config`, []);
}

/** Writes only if the key is unchanged since it was read; index 0 = the key must not exist yet. `removed`: slots to remove explicitly. */
export async function writeConfig(
  { consul, names, config, keys, reader }: ClusterReading,
  value: string,
  signal: AbortSignal,
  removed: readonly string[] = [],
  alongside: readonly TxnOperation[] = [],
): Promise<void> {
  const index = config?.modifyIndex ?? 0;
  const removals = removalsWith(keys, decodeDynamicConfig(value, reader).config, removed);
  const result = await consul.transact(
    [
      { verb: 'cas', key: names.config, value, index },
      ...removalOperations(names.removals, keys, removals),
      ...alongside,
    ],
    signal,
  );
  if (result.kind === 'refused') {
    throw new Error(`the configuration was changed concurrently (${result.why}); nothing was written. Try again`);
  }
}
