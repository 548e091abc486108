import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, beforeEach, onTestFinished } from 'vitest';
import { describeCluster } from '../demo/picture.ts';
import {
  slotkeeperScript,
  startCluster,
  type ClusterOptions,
  type SandboxCluster,
  type SandboxMember,
} from '../sandbox/cluster.ts';
import { Sandbox, tailOf } from '../sandbox/processes.ts';
import { run } from '../sandbox/run.ts';
import { Proxy } from './proxy.ts';
import { refereeOf, type Terms } from './verdict/referee.ts';

export interface ClusterUnderTest extends SandboxCluster {
  readonly sandbox: Sandbox;
  startAgents(...names: readonly string[]): Promise<void>;
  /** The member's path to Consul; it needs `consulProxies`. */
  proxyOf(name: string): Proxy;
}

/** alpha is the primary, beta streams from it, gamma from beta. */
export const cascade = [
  { name: 'alpha', upstream: null },
  { name: 'beta', upstream: 'alpha' },
  { name: 'gamma', upstream: 'beta' },
] as const;

/** alpha is the primary, beta streams from it. */
export const oneStandby = [
  { name: 'alpha', upstream: null },
  { name: 'beta', upstream: 'alpha' },
] as const;

/** alpha is the primary, beta and gamma stream from it. */
export const twoStandbys = [
  { name: 'alpha', upstream: null },
  { name: 'beta', upstream: 'alpha' },
  { name: 'gamma', upstream: 'alpha' },
] as const;

/** Every member's physical slot, declared, so that each can stream from any other after a failover. */
export function memberSlots(cluster: SandboxCluster): Record<string, unknown> {
  return Object.fromEntries([...cluster.members.keys()].map((name) => [name, { type: 'physical' }]));
}

export interface UsedOptions extends Omit<ClusterOptions, 'scope'> {
  /** `test` by default. */
  readonly scope?: string;
  /** The terms of the verdict in which each test ends. */
  readonly verdict?: Terms;
  /** Each agent reaches Consul through a proxy of its own, which can fail. */
  readonly consulProxies?: true;
}

/**
 * Servers for the tests of the describe block in which this is called; they share them, in order. The agents are
 * started by the tests. When a test fails, what the agents and servers have logged is printed, and those after it, which
 * begin where it should have ended, are left out.
 */
export function useCluster(options: UsedOptions | (() => Promise<UsedOptions>)): () => ClusterUnderTest {
  let cluster: ClusterUnderTest | undefined;
  let sandbox: Sandbox | undefined;
  let failed: string | undefined;
  beforeAll(async () => {
    sandbox = await Sandbox.open();
    cluster = await startIn(sandbox, typeof options === 'function' ? await options() : options);
  });
  beforeEach(({ skip, onTestFailed }) => {
    skip(failed !== undefined, `begins where "${failed ?? ''}" should have ended`);
    // Unlike afterEach, this runs after the verdict.
    onTestFailed(async ({ task }) => {
      failed = task.name;
      if (cluster !== undefined) await printLogs(cluster);
    });
  });
  afterAll(async () => {
    await sandbox?.close();
  });
  return () => started(cluster);
}

/** Like `useCluster`, for tests that do not depend on each other: after a failure, the next gets a new cluster. `prepare` runs on each. */
export function useReplaceableCluster(
  options: UsedOptions,
  prepare: (cluster: ClusterUnderTest) => Promise<void>,
): () => ClusterUnderTest {
  let cluster: ClusterUnderTest | undefined;
  let sandbox: Sandbox | undefined;
  beforeEach(async ({ onTestFailed }) => {
    onTestFailed(async () => {
      if (cluster !== undefined) await printLogs(cluster);
      cluster = undefined;
      await sandbox?.close();
    });
    if (cluster !== undefined) return;
    sandbox = await Sandbox.open();
    cluster = await startIn(sandbox, options);
    await prepare(cluster);
  });
  afterAll(async () => {
    await sandbox?.close();
  });
  return () => started(cluster);
}

/** Servers for the current test alone. Their logs are printed if it fails. */
export async function clusterForTest(options: UsedOptions): Promise<ClusterUnderTest> {
  const sandbox = await Sandbox.open();
  // These hooks run in reverse order, after the verdict.
  onTestFinished(() => sandbox.close());
  const cluster = await startIn(sandbox, options);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') await printLogs(cluster);
  });
  return cluster;
}

function started(cluster: ClusterUnderTest | undefined): ClusterUnderTest {
  if (cluster === undefined) throw new Error('the cluster is started before the first test');
  return cluster;
}

async function startIn(sandbox: Sandbox, options: UsedOptions): Promise<ClusterUnderTest> {
  const proxies = new Map<string, Proxy>();
  const consulFor: ClusterOptions['consulFor'] = async (name, consul) => {
    const proxy = await Proxy.to(consul);
    sandbox.atClose(() => proxy.close());
    proxies.set(name, proxy);
    return proxy.address;
  };
  const cluster = await startCluster(sandbox, {
    scope: 'test',
    ...(options.consulProxies ? { consulFor } : {}),
    ...options,
  });
  if (options.verdict !== undefined) refereeOf(cluster).standingTerms = options.verdict;
  return {
    ...cluster,
    sandbox,
    startAgents: async (...names) => {
      for (const name of names.length === 0 ? cluster.members.keys() : names) await cluster.member(name).agent.start();
    },
    proxyOf: (name) => {
      const proxy = proxies.get(name);
      if (proxy === undefined) throw new Error(`${name} reaches Consul without a proxy`);
      return proxy;
    },
  };
}

/** A log file for another program on the member's host. It is printed after a failure, like the agent's. */
export function logFileOf({ agent }: SandboxMember, program: string): string {
  return join(dirname(agent.configFile), `${program}.log`);
}

async function printLogs(cluster: SandboxCluster): Promise<void> {
  const keys = await cluster.read().catch(() => null);
  const parts = [keys === null ? 'Consul does not answer' : describeCluster(keys).join('\n')];
  for (const { name, agent, server } of cluster.members.values()) {
    const folder = dirname(agent.configFile);
    for (const file of (await readdir(folder).catch(() => [])).filter((each) => each.endsWith('.log')))
      parts.push(`--- ${file} of ${name}\n${await tailOf(join(folder, file), 80)}`);
    parts.push(`--- server of ${name}\n${await server.logTail(20)}`);
  }
  console.error(parts.join('\n'));
}

/** Runs a command of slotkeeper against the cluster and gives its standard output. */
export function slotkeeper(member: SandboxMember, ...args: readonly string[]): Promise<string> {
  return run(process.execPath, [slotkeeperScript(), ...args, '--config', member.agent.configFile]);
}

/** The problems of `slotkeeper list --json`. */
export async function listedProblems(member: SandboxMember): Promise<readonly string[]> {
  const listed = JSON.parse(await slotkeeper(member, 'list', '--json')) as { readonly problems: readonly string[] };
  return listed.problems;
}
