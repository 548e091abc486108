import { randomBytes, randomUUID } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { SandboxProcess } from '../../sandbox/processes.ts';
import { eventually } from '../eventually.ts';
import { bin } from './agents.ts';
import { consulHosts, members, scope, without, type Host } from './hosts.ts';
import { signalProgram } from './machine.ts';
import { fullNameOf } from './name-server.ts';
import type { Network } from './network.ts';
import type { LabOptions } from './options.ts';
import { requestJson } from './relay.ts';

interface RaftConfiguration {
  readonly Servers: readonly { readonly Node: Host; readonly Leader: boolean; readonly Voter: boolean }[];
}

const anonymousToken = '00000000-0000-0000-0000-000000000002';

/** Three Consul servers, and a client agent on each other host that needs Consul. Raft, gossip and sessions keep their defaults. */
export class LabConsul {
  readonly servers: readonly Host[];
  readonly hosts: readonly Host[];
  readonly #network: Network;
  readonly #options: LabOptions;
  readonly #binary: string;
  readonly #running = new Map<Host, SandboxProcess>();
  readonly #managementToken = randomUUID();
  readonly #agentToken = randomUUID();
  readonly #gossipKey = randomBytes(32).toString('base64');

  constructor(network: Network, options: LabOptions, binary: string) {
    this.#network = network;
    this.#options = options;
    this.#binary = binary;
    this.servers = options.layout === 'apart' ? consulHosts : members;
    this.hosts = options.secure ? network.hosts : without(network.hosts, 'far');
  }

  async start(host: Host): Promise<void> {
    const file = await this.#network.write(host, 'consul.json', JSON.stringify(this.#configOf(host)));
    // As root, for port 53.
    const program = { command: this.#binary, args: ['agent', `-config-file=${file}`], user: 'root' } as const;
    this.#running.set(host, await this.#network.spawn(host, 'consul', program));
  }

  async crashAndRestart(host: Host): Promise<void> {
    await this.#crash(host);
    await this.start(host);
  }

  /** Every Consul agent starts again without its data. */
  async replace(): Promise<void> {
    await Promise.all(this.hosts.map((host) => this.#crash(host)));
    for (const host of this.hosts) await rm(this.#network.path(host, 'consul'), { recursive: true });
    await Promise.all(this.hosts.map((host) => this.start(host)));
    await this.leader();
    if (this.#options.secure) await this.grantAccess();
  }

  async #crash(host: Host): Promise<void> {
    const running = this.#running.get(host);
    if (running !== undefined) await signalProgram(running, 'SIGKILL');
    await running?.exited;
  }

  async holderOfLeaderKey(): Promise<string | null> {
    const [key] = ((await this.#get(`kv/service/${scope}/leader`)) ?? []) as { Value: string; Session?: string }[];
    return key?.Session === undefined ? null : Buffer.from(key.Value, 'base64').toString();
  }

  /** Waits until all three servers vote. */
  leader(): Promise<Host> {
    return eventually(
      async () => {
        const { Servers } = (await this.#get('operator/raft/configuration')) as RaftConfiguration;
        return Servers.filter(({ Voter }) => Voter).length === 3 && Servers.find(({ Leader }) => Leader)?.Node;
      },
      { what: 'three voting Consul servers', timeoutMs: 150_000, intervalMs: 500 },
    );
  }

  /** Waits until a server names a leader whose host is on. Servers answer this themselves, also during an election. */
  async untilElected(): Promise<void> {
    const running = this.servers.filter((server) => this.#network.isOn(server));
    await eventually(
      async () => {
        const address = await this.#get('status/leader');
        return running.some((server) => address === `${this.#network.addressOf(server)}:8300`);
      },
      { what: "Consul's election", timeoutMs: 150_000, intervalMs: 200 },
    );
  }

  /** The index of the last Raft entry. Consul also writes entries of its own. */
  async raftIndex(): Promise<number> {
    const { Stats } = (await this.#get('agent/self')) as { Stats: { raft: { last_log_index: string } } };
    return Number(Stats.raft.last_log_index);
  }

  /** The index of the last write to each of the cluster's keys. */
  async keyIndexes(): Promise<number[]> {
    const entries = await this.#ask(this.servers[0]!, 'GET', `kv/service/${scope}/?recurse&stale`);
    return (entries as readonly { ModifyIndex: number }[]).map(({ ModifyIndex }) => ModifyIndex);
  }

  /** Whether Consul's leader answers through this host's agent, within the time that a session's renewal gets at `ttl: 30`. */
  async answersInTime(host: Host): Promise<boolean> {
    const fromMs = performance.now();
    return this.#ask(host, 'GET', `kv/service/${scope}/leader?consistent`).then(
      () => performance.now() - fromMs < 3_333,
      () => false,
    );
  }

  /** A JSON value below the cluster's prefix; null if the key is absent. */
  read(key: string): Promise<unknown> {
    return this.#get(`kv/service/${scope}/${key}?raw`);
  }

  /** The agents' token gets the documented policy of their first build, and DNS may read the service. */
  async grantAccess(): Promise<void> {
    const put = (path: string, body: unknown): Promise<unknown> =>
      eventually(() => this.#ask(this.servers[0]!, 'PUT', `acl/${path}`, body), {
        what: "Consul's ACLs",
        timeoutMs: 90_000,
        intervalMs: 500,
      });
    const documented = await readFile(join(this.#options.agentBin ?? bin, '../../consul/policy.hcl'), 'utf8');
    const patroni = this.#options.agent === 'patroni' ? 'session_prefix "" { policy = "write" }' : '';
    await put('policy', { Name: 'agents', Rules: documented + patroni });
    await put('token', { SecretID: this.#agentToken, Policies: [{ Name: 'agents' }] });
    await put('policy', {
      Name: 'dns',
      Rules: `node_prefix "" { policy = "read" }\nservice "${scope}" { policy = "read" }`,
    });
    await put(`token/${anonymousToken}`, { Policies: [{ Name: 'dns' }] });
  }

  /** The section `consul` of an agent's file. */
  accessFrom(host: Host): Readonly<Record<string, unknown>> {
    const agent = this.#options.byName ? fullNameOf('consul') : '127.0.0.1';
    if (!this.#options.secure) return { host: `${agent}:8500`, register_service: true };
    const [cacert, cert, key] = ['ca.pem', 'host.pem', 'host.key'].map((name) => this.#network.path(host, name));
    return {
      host: `${agent}:8501`,
      scheme: 'https',
      verify: true,
      token: this.#agentToken,
      cacert,
      cert,
      key,
      register_service: true,
    };
  }

  /** Asks every server, because any of them may be off or cut off. */
  #get(path: string): Promise<unknown> {
    return Promise.any(this.servers.map((server) => this.#ask(server, 'GET', path))).catch((cause: unknown) => {
      throw new Error(`no Consul server answers ${path}`, { cause });
    });
  }

  #ask(server: Host, method: string, path: string, body?: unknown): Promise<unknown> {
    const socketPath = this.#network.path(server, 'consul.sock');
    return requestJson(
      { socketPath, method, path: `/v1/${path}`, headers: { 'X-Consul-Token': this.#managementToken } },
      body,
    );
  }

  #configOf(host: Host): Readonly<Record<string, unknown>> {
    const { secure, byName, raftMultiplier, keepsConsulServers } = this.#options;
    const isServer = this.servers.includes(host);
    const socket = `unix://${this.#network.path(host, 'consul.sock')}`;
    const plain = {
      node_name: this.#network.nameOf(host),
      data_dir: 'consul',
      bind_addr: this.#network.addressOf(host),
      addresses: { http: secure ? socket : `127.0.0.1 ${socket}` },
      ports: { serf_wan: -1, ...(secure ? { dns: 53, https: 8501 } : { dns: -1 }) },
      disable_update_check: true,
      retry_join: without(this.servers, host).map((server) => this.#network.addressOf(server)),
      retry_interval: '2s',
      ...(isServer ? { server: true, bootstrap_expect: 3 } : {}),
      ...(raftMultiplier === null ? {} : { performance: { raft_multiplier: raftMultiplier } }),
      ...(keepsConsulServers ? { autopilot: { min_quorum: 3 } } : {}),
    };
    if (!secure) return plain;
    const token = this.#managementToken;
    return {
      ...plain,
      // A service whose address is a name is an alias in Consul DNS.
      ...(byName ? { recursors: [this.#network.addressOf('client')] } : {}),
      primary_datacenter: 'dc1',
      acl: { enabled: true, default_policy: 'deny', tokens: { agent: token, ...(isServer ? { master: token } : {}) } },
      encrypt: this.#gossipKey,
      ca_file: 'ca.pem',
      cert_file: isServer ? 'server.pem' : 'host.pem',
      key_file: isServer ? 'server.key' : 'host.key',
      verify_incoming: true,
      verify_outgoing: true,
      verify_server_hostname: true,
      enable_agent_tls_for_checks: true,
    };
  }
}
