import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { configIn, isPausedIn } from '../../cluster/config.ts';
import { addressOf, currentStatus } from '../../cluster/members.ts';
import { errorsOfChange } from '../../config/change-errors.ts';
import type { AccessOptions } from '../../config/cluster-access.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import {
  lackedOfSite,
  leaderName,
  otherSiteOf,
  type ClusterKeys,
  type Key,
  type Member,
  type MemberRole,
} from '../../domain/cluster.ts';
import { hasReached } from '../../domain/lsn.ts';
import type { SlotRequests } from '../../domain/slot-requests.ts';
import { requestOperation } from '../slots/slot-requests.ts';
import { summarize } from '../status/cluster-summary.ts';
import { withCluster, type ClusterReading } from '../cluster.ts';
import { confirmed } from '../terminal/confirmation.ts';
import { presentConfig, writeConfig } from '../config/edit-config.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { ConfigurationError, UsageError } from '../failure.ts';
import { candidateTable, otherSiteText } from '../handover/handover-questions.ts';
import { listLines } from '../status/list.ts';
import { beyondRequest, parseBeyond, skipNotice } from './beyond.ts';
import { askOtherServer } from './other-site.ts';
import { tableLines } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { unlessInterrupted, waitForKeys } from '../waiting.ts';
import { patchConfigDocument } from '../../domain/config-document.ts';
import { isSameHost } from '../../domain/url.ts';

export interface PromoteClusterOptions extends AccessOptions {
  /** Without asking. */
  readonly force: boolean;
  /** See `parseBeyond`. */
  readonly beyond?: string | undefined;
}

export interface DemoteClusterOptions extends Omit<PromoteClusterOptions, 'beyond'> {
  /** The section `standby_cluster` of the configuration: its settings by their names there; null = not given. */
  readonly standbyCluster: Readonly<Record<string, string | number | boolean | null>>;
}

/** A shutdown writes a checkpoint first, and a rewind may follow. */
const timeoutMs = 60_000;
/** A promotion may skip gigabytes of WAL. */
const promotionTimeoutMs = 300_000;
/** The leader of a standby cluster publishes every 30 seconds when the other site last answered. */
const lastWordMs = 40_000;
/** The leader asks a server that has not answered every five seconds. */
const demotionHeardMs = 10_000;

const seeLog = 'the other server is reachable; see the PostgreSQL log on the leader';
const stillSending =
  'It is not streaming yet, because the other server is a standby and may still be receiving WAL from here. promote-cluster there waits for that WAL';

/** `slotkeeper promote-cluster`: a standby cluster becomes independent, and its leader accepts writes. */
export async function promoteCluster(options: PromoteClusterOptions, terminal: Terminal): Promise<ExitCode> {
  const wanted = options.beyond === undefined ? null : parseBeyond(options.beyond);
  return withCluster(options, terminal, async (reading) => {
    const leader = leaderToAsk(reading, 'promote-cluster', terminal);
    if (!isStandbyCluster(reading.keys))
      throw new Error('Cluster is not in the required state: it is not a standby cluster');
    const heard = await untilHeard(reading, terminal);
    const keys = await untilSent({ ...reading, keys: heard }, leader, terminal);
    const beyond = wanted === null ? null : beyondRequest(keys, wanted);
    const known = [otherSiteText(keys, leader), ...skipNotice(keys, beyond?.lsn ?? null, Date.now())].join(' ');
    if (options.force) terminal.err(known);
    const question = `${known} Are you sure you want to promote the cluster ${reading.access.scope}?`;
    const requests = beyond === null ? null : { beyond };
    return change(
      reading,
      { question, patch: { standby_cluster: null }, role: 'primary', requests, options },
      terminal,
    );
  });
}

/** A site that accepted writes a moment ago may have been demoted since, which becomes known here after some seconds. */
async function untilHeard(reading: ClusterReading, terminal: Terminal): Promise<ClusterKeys> {
  const remoteIn = (keys: ClusterKeys) => otherSiteOf(currentStatus(keys)?.extras);
  const remote = remoteIn(reading.keys);
  if (remote === undefined || remote.isDemoted || Date.now() - remote.atWallMs >= lastWordMs) return reading.keys;
  terminal.out('The other site accepted writes a moment ago; waiting to see whether it has been demoted');
  const heard = waitForKeys(reading, demotionHeardMs, terminal.stop, (keys) => ({
    isEnough: remoteIn(keys)?.isDemoted === true,
    seen: keys,
  }));
  return unlessInterrupted(heard, terminal, 'nothing was changed');
}

/**
 * A demotion ends before a slow link has sent all WAL. The demoted site still sends it, but a promotion here would lose it,
 * acknowledged commits included.
 */
async function untilSent(reading: ClusterReading, leader: string, terminal: Terminal): Promise<ClusterKeys> {
  const lacked = (keys: ClusterKeys): bigint => {
    const status = currentStatus(keys);
    return status === null ? 0n : lackedOfSite(status);
  };
  if (lacked(reading.keys) === 0n) return reading.keys;
  terminal.out(`${leader} is still receiving WAL from the demoted site; waiting for the rest`);
  const sent = waitForKeys(reading, timeoutMs, terminal.stop, (keys) => ({
    isEnough: lacked(keys) === 0n,
    seen: keys,
  }));
  const keys = await unlessInterrupted(sent, terminal, 'nothing was changed');
  const left = lacked(keys);
  if (left === 0n) return keys;
  throw new Error(
    `nothing was changed: ${leader} still lacks ${left} bytes of WAL that the demoted site has. Try again later, or discard them: ` +
      'slotkeeper edit-config --set standby_cluster=null',
  );
}

/** `slotkeeper demote-cluster`: the cluster becomes a standby cluster of another one, and accepts no writes. */
export async function demoteCluster(
  options: DemoteClusterOptions,
  terminal: Terminal,
  ask = askOtherServer,
): Promise<ExitCode> {
  const { host, port, restore_command: command, primary_slot_name: slot } = options.standbyCluster;
  if ((host ?? port ?? command ?? null) === null)
    throw new UsageError('at least one of --host, --port and --restore-command is required');
  return withCluster(options, terminal, async (reading) => {
    leaderToAsk(reading, 'demote-cluster', terminal);
    if (isStandbyCluster(reading.keys)) throw new Error('Cluster is already in the required state');
    const own = memberAt(reading.keys, String(host), Number(port ?? 5432));
    if (own !== null)
      throw new Error(`${String(host)} points to ${own}, a member of this cluster; a cluster cannot follow itself`);
    const isStreaming = (host ?? port ?? null) !== null;
    const other = {
      ...{ host: String(host ?? 'localhost'), port: Number(port ?? 5432) },
      slot: slot == null ? null : String(slot),
    };
    const askOther = () => ask(other, reading, options, terminal);
    const state = !isStreaming
      ? null
      : await askOther().catch((cause: unknown) => {
          throw new Error(`nothing was changed: this cluster could not follow ${other.host}:${other.port}`, { cause });
        });
    const timeline = currentStatus(reading.keys)?.extras?.timeline;
    const siteSlot = state?.isStandby === true ? state.primarySlotName : null;
    const requests = siteSlot === null || timeline === undefined ? null : { siteSlot: { timeline, slot: siteSlot } };
    const given = Object.entries(options.standbyCluster).filter(([, value]) => value !== null);
    const { scope } = reading.access;
    const question = `Are you sure you want to demote the cluster ${scope}? Data that only this cluster has is lost once it follows the other.`;
    const patch = { standby_cluster: Object.fromEntries(given) };
    const stream = isStreaming
      ? { whyNoStream: () => askOther().then(({ isStandby }) => (isStandby ? null : seeLog), describeError) }
      : {};
    return change(reading, { question, patch, role: 'standby_leader', ...stream, requests, options }, terminal);
  });
}

function memberAt({ members }: ClusterKeys, host: string, port: number): string | null {
  const isThere = (key: Key<Member>): boolean => {
    const address = addressOf(key);
    return (
      address !== null && host.split(',').some((one) => isSameHost(address.host, one.trim())) && address.port === port
    );
  };
  return [...members].find(([, key]) => isThere(key))?.[0] ?? null;
}

/** Shows the cluster. Throws when no agent would carry out the command. */
function leaderToAsk(
  { access, keys, reader, configProblems }: ClusterReading,
  command: string,
  terminal: Terminal,
): string {
  for (const line of listLines(summarize(access.scope, keys, configProblems), terminal)) terminal.out(line);
  if (reader === 'observe') throw new Error(`Patroni manages the cluster ${access.scope}; use patronictl ${command}`);
  const leader = leaderName(keys);
  if (leader === null) throw new Error('This cluster has no leader');
  if (isPausedIn(keys)) throw new Error('The cluster is paused: run slotkeeper resume, and try again');
  return leader;
}

function isStandbyCluster(keys: ClusterKeys): boolean {
  const config = configIn(keys);
  if (config === null)
    throw new ConfigurationError(
      'the cluster configuration is invalid; correct it with slotkeeper edit-config first',
      [],
    );
  return config.lead.standbyCluster !== null;
}

interface Change {
  readonly question: string;
  readonly patch: Readonly<Record<string, unknown>>;
  /** The leader's role in its member key once the change is done. */
  readonly role: MemberRole;
  /** Why the leader gets no stream. Null = the other server is a standby, and may still get WAL from here. Absent = it needs none. */
  readonly whyNoStream?: () => Promise<string | null>;
  /** Written together with the configuration. */
  readonly requests: Partial<SlotRequests> | null;
  readonly options: PromoteClusterOptions;
}

async function change(
  reading: ClusterReading,
  { question, patch, role, whyNoStream, requests, options }: Change,
  terminal: Terminal,
): Promise<ExitCode> {
  if (!options.force) {
    for (const line of tableLines(candidateTable(reading.keys), terminal)) terminal.out(line);
    if (!(await confirmed(terminal, question))) return exitCodes.failure;
  }
  const after = JSON.stringify(patchConfigDocument(presentConfig(reading), patch));
  const errors = errorsOfChange(
    reading.config?.value ?? null,
    decodeDynamicConfig(after, reading.reader),
    reading.reader,
  );
  if (errors.length > 0) throw new ConfigurationError('nothing was written', errors);
  await writeConfig(reading, after, terminal.stop, [], requests === null ? [] : [requestOperation(reading, requests)]);
  const { scope } = reading.access;
  const leaderIn = (keys: ClusterKeys) => keys.members.get(leaderName(keys) ?? '')?.value ?? null;
  const isDone = (keys: ClusterKeys): boolean => {
    const member = leaderIn(keys);
    const hasStream = whyNoStream === undefined || member?.replicationState === 'streaming';
    // The leader publishes its new timeline only after the WAL skip.
    const extras = role === 'primary' ? (keys.status?.value?.extras ?? null) : null;
    const isSkipping =
      extras !== null && (extras.remote !== undefined || extras.timeline === requests?.beyond?.timeline);
    return member?.role === role && member.state === 'running' && hasStream && !isSkipping;
  };
  const limitMs = role === 'primary' ? promotionTimeoutMs : timeoutMs;
  const done = waitForKeys(reading, limitMs, terminal.stop, (keys) => ({ isEnough: isDone(keys), seen: keys }));
  const keys = await unlessInterrupted(
    done,
    terminal,
    `the operation continues; ${shell`slotkeeper list ${scope}`.text} shows its progress`,
  );
  const leader = leaderName(keys);
  for (const line of listLines(summarize(scope, keys, []), terminal)) terminal.out(line);
  if (isDone(keys)) {
    const beyond = requests?.beyond?.lsn;
    if (beyond !== undefined && !hasReached(keys.status?.value?.optime, beyond)) {
      terminal.err(
        `${leader} accepts writes, but its WAL has not reached --beyond; consumers may miss changes. See its log`,
      );
      return exitCodes.failure;
    }
    terminal.out(role === 'primary' ? `Success: ${leader} accepts writes` : `Success: ${leader} is a standby leader`);
    return exitCodes.ok;
  }
  if (whyNoStream !== undefined && leaderIn(keys)?.role === role) {
    const why = await whyNoStream();
    if (why === null) {
      terminal.out(`Success: ${leader} is a standby leader. ${stillSending}`);
      return exitCodes.ok;
    }
    terminal.err(`${leader} is a standby leader, but is not streaming: ${why}`);
  }
  terminal.err(`The operation has not finished after ${limitMs / 1_000} seconds, and continues`);
  return exitCodes.failure;
}
