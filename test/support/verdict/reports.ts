// What the reports of a running cluster say, each asked as a user asks it.

import { spawn } from 'node:child_process';
import process from 'node:process';
import { text } from 'node:stream/consumers';
import { assess } from '../../../src/cluster/assessment.ts';
import { kindOfConcern } from '../../../src/cluster/concern-kinds.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { decodeKeys } from '../../../src/consul/codec.ts';
import { scopeKeys } from '../../../src/consul/keys.ts';
import { isUrgent } from '../../../src/domain/alert-kind.ts';
import type { ClusterKeys, Member } from '../../../src/domain/cluster.ts';
import { slotkeeperScript, type SandboxCluster, type SandboxMember } from '../../sandbox/cluster.ts';
import type { Reports } from './evidence.ts';

const answerWithinMs = 3_000;
const healths = ['ok', 'warning', 'critical', 'unknown'];
const looks: Readonly<Record<string, string>> = { good: 'ok', poor: 'warning', bad: 'critical' };

/** The keys of the agents, which beside Patroni are not the scope's own. */
export async function agentKeys({ client, keys: own }: Pick<SandboxCluster, 'client' | 'keys'>): Promise<ClusterKeys> {
  const beside = scopeKeys('', own.prefix, 'beside_patroni');
  const read = await client.readPrefix(own.prefix, {
    index: 0,
    waitMs: 0,
    signal: AbortSignal.timeout(answerWithinMs),
  });
  const isBeside = read.entries.some(({ key }) => key.startsWith(beside.membersPrefix));
  return decodeKeys(isBeside ? beside : own, read, decodeDynamicConfig).keys;
}

/** What `status` and `doctor` have printed, by the health at that time. */
export type Printed = Map<string, Pick<Reports, 'status' | 'doctor'>>;

/**
 * The reports on the first member whose agent can give them; undefined = none can. The two commands take seconds of CPU time, so
 * they run only for a health that `known` lacks.
 */
export async function reportsOf(cluster: SandboxCluster, known: Printed): Promise<Reports | undefined> {
  const members = [...cluster.members.values()];
  // An older release assesses a cluster differently.
  if (members.some(({ agent }) => agent.isOtherVersion())) return undefined;
  const keys = await agentKeys(cluster).catch(() => null);
  if (keys === null) return undefined;
  for (const member of members) {
    const key = keys.members.get(member.name);
    if (key?.session == null || key.value?.extras == null) continue;
    const reports = await reportsOn(member, key.value, keys, known).catch(() => undefined);
    if (reports !== undefined) return reports;
  }
  return undefined;
}

interface Listed {
  readonly subject: string;
  readonly state: string;
}

async function reportsOn(
  member: SandboxMember,
  published: Member,
  keys: ClusterKeys,
  known: Printed,
): Promise<Reports | undefined> {
  const get = async (path: string): Promise<string> => {
    const options = { headers: { Accept: 'text/html' }, signal: AbortSignal.timeout(answerWithinMs) };
    return (await fetch(new URL(path, published.apiUrl ?? ''), options)).text();
  };
  const metric = healths[Number(/^slotkeeper_cluster_health\S* (\d)/m.exec(await get('/metrics'))?.[1])];
  // The test has cut this agent off from Consul.
  if (metric === undefined || metric === 'unknown') return undefined;
  const { status, doctor } = known.get(metric) ?? (await printedOn(member, published));
  const page = await get('/');
  const look = /<div id="outlook"[^>]*>\s*<p class="(\w+)"/.exec(page)?.[1] ?? '';
  const check = await checkOf(member);
  const hasLostCopy = [...published.slots.values()].some(({ verdict }) => verdict.kind === 'lost');
  const untilLasting = hasLostCopy ? [] : statusesUntilLasting(keys);
  return {
    status,
    doctor,
    page: { health: looks[look] ?? 'unreadable', hasTasks: page.includes('<ol class="tasks">') },
    metric,
    ...(check === undefined
      ? {}
      : { check: { status: check.Status, output: check.Output, hasLostCopy, untilLasting } }),
  };
}

function statusesUntilLasting(keys: ClusterKeys): readonly string[] {
  const { health, concerns } = assess(keys);
  const urgent = concerns.filter((concern) => isUrgent(kindOfConcern(concern, keys)));
  if (urgent.some(({ isCritical }) => isCritical === true)) return [];
  return [...(urgent.length === 0 ? ['passing'] : []), ...(health === 'critical' ? ['warning'] : [])];
}

async function printedOn(member: SandboxMember, published: Member): Promise<Pick<Reports, 'status' | 'doctor'>> {
  const { configFile } = member.agent;
  // A test may have started the agent with this option.
  const mode = published.extras?.observes === true ? ['--ha', 'observe'] : [];
  const [status, doctor] = await Promise.all([
    printed<{ health: string; problems: readonly Listed[] }>('status', '--config', configFile),
    printed<{ health: string; findings: readonly Listed[] }>('doctor', configFile, ...mode),
  ]);
  const subjectsOf = (all: readonly Listed[]): readonly string[] =>
    all.filter(({ state }) => state !== 'ok').map(({ subject }) => subject);
  return {
    status: { health: status.health, subjects: subjectsOf(status.problems) },
    doctor: { health: doctor.health, subjects: subjectsOf(doctor.findings) },
  };
}

/** As the catalog has it; undefined = the member registers no such service. */
async function checkOf({ name, consul }: SandboxMember): Promise<{ Status: string; Output: string } | undefined> {
  const all = JSON.parse(await consul.request('GET', '/v1/health/state/any')) as readonly {
    CheckID: string;
    Status: string;
    Output: string;
  }[];
  return all.find(({ CheckID }) => CheckID.endsWith(`-slots/${name}:slots`));
}

/** The JSON that a command prints, whatever its exit status. Rejects if it prints none. */
async function printed<T>(...words: readonly string[]): Promise<T> {
  const child = spawn(process.execPath, [slotkeeperScript(), ...words, '--json'], {
    stdio: ['ignore', 'pipe', 'ignore'],
    timeout: 30_000,
    killSignal: 'SIGKILL',
  });
  return JSON.parse(await text(child.stdout)) as T;
}
