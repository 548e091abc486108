// `promote` asks every server itself, because a dead host keeps its keys, and its stream, for many seconds.

import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import { equal } from '../../base/equal.ts';
import type { Asked, AskedServer } from '../../cluster/known-servers.ts';
import { addressOf } from '../../cluster/members.ts';
import { missingMembersIn } from '../../cluster/roster.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { heardFrom, type ServerAnswer, type StreamFrom, withinCluster } from '../../domain/server-evidence.ts';
import { hasReceivedWal, senderOf, type ServerLook } from '../../domain/server.ts';
import { parseUrl, type UrlAddress } from '../../domain/url.ts';
import { pause } from '../../postgres/control/pause.ts';
import type { EvidencePort } from '../../postgres/monitor-port.ts';
import type { LocalServer } from '../../postgres/port.ts';
import { bounded } from '../../process/bounded.ts';

export interface AskingPorts {
  readonly evidence: Pick<EvidencePort, 'askServer'>;
  readonly server: Pick<LocalServer, 'look'>;
  readonly clock: Clock;
}

/** The standby that is to be promoted. */
export interface Here {
  readonly name: string;
  readonly port: number;
  readonly look: ServerLook;
}

export interface Target {
  /** The member's name, or the address of an upstream that is no known member. */
  readonly name: string;
  readonly address: UrlAddress;
}

/** How long a stream is watched for WAL, if its sender gives no answer. */
const watchStreamMs = 500;

/** The servers that this standby streams from, or would try. */
export function upstreamsOf(look: ServerLook): readonly UrlAddress[] {
  const sender = senderOf(look);
  const { upstreamHost: host, upstreamPort: port, otherUpstreams = [] } = look.settings;
  const all = [sender, host === null || host === '' ? null : { host, port: port ?? 5432 }, ...otherUpstreams];
  return all.filter((each, at): each is UrlAddress => each !== null && all.findIndex((one) => equal(one, each)) === at);
}

/** The answers of all other members and of this standby's upstreams. */
export async function askServers(ports: AskingPorts, keys: ClusterKeys, here: Here, stop: AbortSignal): Promise<Asked> {
  const members = membersBeside(keys, here.name);
  const upstreams = await namedUpstreams(keys, members, here);
  const ask = async ({ name, address }: Target): Promise<readonly [string, ServerAnswer]> => {
    const answer = await ports.evidence.askServer(address, stop);
    // Only the address of a member that has left is expected to pass to another cluster.
    const hasLeft = !keys.members.has(name) && !upstreams.some((upstream) => upstream.name === name);
    return [name, hasLeft ? withinCluster(answer, here.look.systemIdentifier) : answer];
  };
  const aliases = upstreams.filter(({ address }) => !members.some((member) => equal(member.address, address)));
  const answers = new Map<string, ServerAnswer>();
  for (const [name, answer] of await Promise.all([...members, ...aliases].map(ask)))
    if (!answers.has(name) || isSilent(answers.get(name)) || answer.kind === 'primary') answers.set(name, answer);
  const sender = upstreams.find(({ address }) => equal(address, senderOf(here.look)));
  const ofSender = answers.get(sender?.name ?? '');
  if (sender === undefined || ofSender === undefined || !isSilent(ofSender)) return answers;
  const heard = heardFrom(ofSender.kind, await ownStream(ports, stop));
  return heard === 'wal' ? new Map<string, AskedServer>(answers).set(sender.name, { kind: heard }) : answers;
}

function isSilent(answer: ServerAnswer | undefined): boolean {
  return answer?.kind === 'none' || answer?.kind === 'mute';
}

export function membersBeside(keys: ClusterKeys, self: string): readonly Target[] {
  const present = [...keys.members].map(([name, key]) => ({ name, address: addressOf(key) }));
  const missing = missingMembersIn(keys).map(({ name, connUrl }) => ({ name, address: parseUrl(connUrl ?? '') }));
  return [...present, ...missing].flatMap(({ name, address }) =>
    name === self || address == null ? [] : [{ name, address: { host: address.host, port: address.port } }],
  );
}

/** Each upstream under the name of its member, if it has one. The standby itself is left out. */
async function namedUpstreams(keys: ClusterKeys, members: readonly Target[], here: Here): Promise<readonly Target[]> {
  const reported = keys.members.get(here.name)?.value?.extras?.upstream ?? null;
  const named = upstreamsOf(here.look).map(async (address): Promise<readonly Target[]> => {
    if (await isOwnAddress(address, here.port)) return [];
    const member = await memberAt(address, members);
    const ofAgent = equal(address, senderOf(here.look)) && keys.members.has(reported ?? '') ? reported : null;
    return [{ name: member ?? ofAgent ?? `${address.host}:${address.port}`, address }];
  });
  return (await Promise.all(named)).flat();
}

async function memberAt(address: UrlAddress, members: readonly Target[]): Promise<string | null> {
  const same = members.find((member) => equal(member.address, address));
  if (same !== undefined) return same.name;
  const addresses = await resolved(address.host);
  for (const member of members.filter((each) => each.address.port === address.port))
    if ((await resolved(member.address.host)).some((each) => addresses.includes(each))) return member.name;
  return null;
}

/** A standby's upstream can be the standby itself: one of several hosts, or a virtual address that has moved here. */
export async function isOwnAddress({ host, port }: UrlAddress, ownPort: number): Promise<boolean> {
  if (port !== ownPort) return false;
  const own = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return (await resolved(host)).some((address) => own.some((each) => each.address === address));
}

/** A name server that does not answer must not delay a promotion. */
const lookupMs = 500;

async function resolved(host: string): Promise<readonly string[]> {
  const found = await bounded(lookupMs, lookup(host, { all: true }));
  return found.kind === 'done' ? found.value.map(({ address }) => address) : [];
}

/** A primary whose postmaster hangs, or that only new connections cannot reach, still commits. */
async function ownStream({ server, clock }: AskingPorts, stop: AbortSignal): Promise<StreamFrom> {
  const before = await server.look(stop);
  if (before.receiver?.status !== 'streaming') return 'none';
  await pause(clock, watchStreamMs, stop);
  const after = await server.look(stop);
  if (after.receiver?.status !== 'streaming') return 'none';
  return hasReceivedWal(before, after) ? 'arriving' : 'idle';
}
