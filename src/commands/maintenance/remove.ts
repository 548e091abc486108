import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { refuseNewerKeys } from '../../cluster/newer-keys.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import { decodeKeys } from '../../consul/codec.ts';
import { scopeKeys } from '../../consul/keys.ts';
import { sessionNodeNames, sessionNodePrefix, spellingsOf } from '../../consul/policy.ts';
import { type ClusterKeys, hasPatroni, leaderName } from '../../domain/cluster.ts';
import { serviceName } from '../../domain/service.ts';
import { type ClusterReading, noKeysText, withCluster } from '../cluster.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { summarize } from '../status/cluster-summary.ts';
import { listLines } from '../status/list.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { leavingSteps } from './leaving-steps.ts';

/** What patronictl wants to be typed, too. */
const aware = 'Yes I am aware';
/** Consul takes no more operations in one transaction. */
const mostAtOnce = 64;

/**
 * `slotkeeper remove`: removes the cluster from Consul, and prints the steps for its servers. Beside a Patroni, only
 * slotkeeper's own keys are removed. `whileAlive`: even if agents of the cluster run, which would lose their leader.
 */
export function remove(
  options: AccessOptions & { readonly whileAlive: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  return withCluster(options, terminal, async (reading) => {
    const { scope } = reading.access;
    if (reading.isNew) throw new Error(noKeysText(reading));
    const own = await ownKeys(reading, terminal.stop);
    for (const line of listLines(summarize(scope, own.keys, reading.configProblems), terminal)) terminal.out(line);
    if (!options.whileAlive) refuseLiving(own);

    const ask = terminal.ask ?? (await answersFrom(terminal));
    if ((await ask('Name of the cluster to remove: ')).trim() !== scope)
      throw new Error('the cluster name does not match; nothing was removed');
    const what = own.isBesidePatroni ? `slotkeeper's own keys of ${scope}` : `all keys of ${scope}`;
    if ((await ask(`This removes ${what} from Consul. To continue, type "${aware}": `)).trim() !== aware)
      throw new Error(`the answer is not "${aware}"; nothing was removed`);
    const leader = leaderName(own.keys);
    if (leader !== null && (await ask('The cluster has a leader. Enter its name: ')).trim() !== leader)
      throw new Error("the leader's name does not match; nothing was removed");

    // Somebody may have started an agent while the questions were answered.
    const now = await ownKeys(reading, terminal.stop);
    if (!options.whileAlive) refuseLiving(now);
    await removeKeys(reading, now.names, terminal.stop);
    terminal.out(`Removed ${now.names.length} keys of ${scope} from Consul`);
    const members = [...new Set([...(own.keys.roster?.value?.keys() ?? []), ...own.keys.members.keys()])].sort();
    // Running agents need their nodes and checks.
    const checks = livingIn(now).length > 0 ? [] : await removeFromCatalog(reading, members, terminal);
    const mode = own.isBesidePatroni ? 'beside' : own.keys.terms === null ? 'observe' : 'manage';
    for (const line of [...checks, ...leavingSteps(mode)]) terminal.out(line);
    const led = own.keys.terms?.value?.at(-1)?.leader;
    // Only the removed keys told which standbys lack commits.
    if (led !== undefined)
      terminal.out(
        `To manage these servers again, start the agent of ${led} first: it was the last leader, and has every commit`,
      );
    return exitCodes.ok;
  });
}

/** What slotkeeper may remove. */
interface OwnKeys {
  readonly isBesidePatroni: boolean;
  readonly keys: ClusterKeys;
  readonly names: readonly string[];
}

/**
 * Everything below the scope is slotkeeper's unless a Patroni leads, or led, the cluster: then it is what lies below `slotkeeper/`
 * and `config/`, whether agents run there or not. Throws where there is nothing of its own.
 */
async function ownKeys({ access, consul }: ClusterReading, signal: AbortSignal): Promise<OwnKeys> {
  const { namespace, scope } = access;
  const own = scopeKeys(namespace, scope);
  const read = await consul.readPrefix(own.prefix, { index: 0, waitMs: 0, signal });
  const { keys } = decodeKeys(own, read, decodeDynamicConfig);
  refuseNewerKeys(keys);
  const names = withoutNestedScopes(
    own.prefix,
    read.entries.map(({ key }) => key),
  );
  const besideNames = names.filter(
    (key) => key.startsWith(`${own.prefix}slotkeeper/`) || key.startsWith(`${own.config}/`),
  );
  // These exist in every mode, and so do not show that agents ran beside a Patroni.
  const isCommon = (key: string): boolean =>
    key === own.configStatus || key === own.acknowledgedLoss || key.startsWith(`${own.config}/`);
  // An agent that leads lists its terms, and every primary's agent has a part of its own in `status`.
  const status = keys.status?.value ?? null;
  const isSlotkeepers = keys.terms !== null || (status === null ? besideNames.every(isCommon) : status.extras !== null);
  if (isSlotkeepers && !hasPatroni(keys)) return { isBesidePatroni: false, keys, names };
  if (besideNames.length === 0)
    throw new Error(
      `Patroni manages ${scope}, and none of its keys belong to slotkeeper; use ${shell`patronictl remove ${scope}`.text}`,
    );
  const beside = decodeKeys(scopeKeys(namespace, scope, 'beside_patroni'), read, decodeDynamicConfig);
  refuseNewerKeys(beside.keys);
  return { isBesidePatroni: true, keys: beside.keys, names: besideNames };
}

/** The keys of the scope `15/main` lie below those of the scope `15`, but belong to another cluster. */
export function withoutNestedScopes(prefix: string, keys: readonly string[]): readonly string[] {
  const ofScope = /^(?!(?:slotkeeper|members|optime|config)\/)(.+?\/)(?:initialize|config|leader|status|members\/.+)$/;
  const nested = [...new Set(keys.flatMap((key) => ofScope.exec(key.slice(prefix.length))?.[1] ?? []))];
  return keys.filter((key) => !nested.some((scope) => key.startsWith(prefix + scope)));
}

function livingIn({ keys }: OwnKeys): string[] {
  return [...keys.members].filter(([, { session }]) => session !== null).map(([name]) => name);
}

function refuseLiving(own: OwnKeys): void {
  const living = livingIn(own);
  if (living.length > 0)
    throw new Error(`agents are still running on ${living.sort().join(', ')}; stop them first, or use --while-alive`);
}

async function removeKeys({ consul }: ClusterReading, names: readonly string[], signal: AbortSignal): Promise<void> {
  for (let at = 0; at < names.length; at += mostAtOnce) {
    const some = names.slice(at, at + mostAtOnce).map((key) => ({ verb: 'delete', key }) as const);
    const written = await consul.transact(some, signal);
    if (written.kind === 'refused') throw new Error(`only ${at} of ${names.length} keys were removed: ${written.why}`);
  }
}

/** Scripts write their answers to standard input, a line for each question. */
async function answersFrom(terminal: Terminal): Promise<NonNullable<Terminal['ask']>> {
  const answers = (await terminal.readInput()).split('\n');
  return (question) => {
    terminal.out(question);
    return Promise.resolve(answers.shift() ?? '');
  };
}

/**
 * Removes the session nodes of a cluster without agents, and its checks. Only the Consul agent that has a check can remove it, so
 * the result has the instructions for those on other hosts.
 */
async function removeFromCatalog(
  reading: ClusterReading,
  members: readonly string[],
  { err, stop }: Pick<Terminal, 'err' | 'stop'>,
): Promise<readonly string[]> {
  const { consul } = reading;
  const { scope } = reading.access;
  const checks = new Map(members.map((name) => [`${scope}-slots/${name}`, name]));
  const former = members.map((name) => sessionNodeNames(scope, name).formerName);
  let registered: readonly string[] | null = null;
  try {
    const nodes = await consul.nodeNames(stop);
    for (const node of nodes) {
      // A former name can also be that of another scope's member, whose agent would lose its session.
      const isOurs =
        node.startsWith(sessionNodePrefix(scope)) || (former.includes(node) && !(await consul.hasSessions(node, stop)));
      if (isOurs) await consul.deregisterNode(node, stop);
    }
    for (const { id } of await consul.localServices(stop)) {
      if (!checks.has(id)) continue;
      await consul.deregisterService(id, stop);
      checks.delete(id);
    }
    // An agent's token may not read the hosts' nodes, and Consul then omits their services.
    const seesHosts = nodes.some((node) => !node.startsWith(sessionNodePrefix(scope)) && !former.includes(node));
    if (seesHosts) registered = await registeredChecks(reading, stop);
  } catch (error) {
    err(`slotkeeper: warning: nodes or checks may remain in Consul's catalog: ${describeError(error)}`);
  }
  return registered === null ? possibleChecksText(scope, checks) : leftChecksText(checks, registered);
}

/** The IDs under which `<scope>-slots` is in the catalog; null = the token cannot see all of them. */
async function registeredChecks(
  { access, consul }: ClusterReading,
  signal: AbortSignal,
): Promise<readonly string[] | null> {
  const registered: string[] = [];
  for (const service of spellingsOf(`${access.scope}-slots`)) {
    const ids = await consul.instanceIds(service, signal);
    if (ids === null) return null;
    registered.push(...ids);
  }
  return registered;
}

/** `checks`: the member for each service ID. An agent that stops gracefully removes its own, unless it is the last. */
function leftChecksText(checks: ReadonlyMap<string, string>, registered: readonly string[]): readonly string[] {
  const left = [...checks].filter(([id]) => registered.includes(id));
  if (left.length === 0) return [];
  const commands = left.map(([id, name]) => `${shell`consul services deregister -id ${id}`.text}  # on ${name}`);
  return ['A critical check remains on another host. To remove it:', ...commands];
}

/** Consul refuses to deregister a service that it does not have, so each command first registers it. */
function possibleChecksText(scope: string, checks: ReadonlyMap<string, string>): readonly string[] {
  if (checks.size === 0) return [];
  const service = serviceName(`${scope}-slots`);
  const commands = [...checks].map(([id, name]) => {
    const command = shell`consul services register -name ${service} -id ${id} && consul services deregister -id ${id}`;
    return `${command.text}  # on ${name}`;
  });
  return ['A critical check may remain on another host, which this token cannot see. To remove it:', ...commands];
}
