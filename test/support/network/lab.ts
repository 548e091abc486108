import { appendFileSync } from 'node:fs';
import { cp, mkdir, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import type pg from 'pg';
import { missingToManage } from '../../sandbox/binaries.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { Sandbox, tailOf } from '../../sandbox/processes.ts';
import { bulkTable, BusyWriter } from '../busy-writer.ts';
import { makeAuthority, type Authority } from '../certificates.ts';
import { eventually } from '../eventually.ts';
import { fetchPatroni, type Patroni } from '../patroni/fetch.ts';
import type { Prediction } from '../verdict/evidence.ts';
import { Agents, bin } from './agents.ts';
import { Backup } from './backup.ts';
import { withSteppingClock } from './clock.ts';
import { LabConsul } from './consul.ts';
import { consumerKinds, type LabConsumer } from './consumers.ts';
import { consulHosts, consulPorts, isMember, members, scope, without, type Host, type Member } from './hosts.ts';
import { signalProgram } from './machine.ts';
import { dataDirOf, memberFile, password, replicaMethodFile } from './member-file.ts';
import { fullNameOf, NameServer } from './name-server.ts';
import { Neighbors } from './neighbors.ts';
import { Network } from './network.ts';
import { defaultOptions, type ConsumerName, type LabOptions } from './options.ts';
import { requestJson, startRelay } from './relay.ts';
import { withClient } from './sql.ts';
import { Writer } from './writer.ts';

interface Parts {
  readonly sandbox: Sandbox;
  readonly network: Network;
  readonly archive: string;
  readonly binDir: string;
  readonly consulBinary: string;
  readonly patroni: Patroni | null;
  readonly currentBin: string;
}

/** The port numbers in the names of the relay's sockets. */
const relayPorts = { n1: 5001, n2: 5002, n3: 5003, old: 5004, connect: 6432 };

/** The consumers with `test_decoding` would receive every row of their own database. */
const busyDatabase = 'busy';

/** A managed cluster of three members on a network of its own, with a writer and consumers. See development/network-lab.md. */
export class Lab {
  readonly options: LabOptions;
  readonly network: Network;
  readonly consul: LabConsul;
  readonly agents: Agents;
  readonly binDir: string;
  readonly backup: Backup;
  readonly nameServer: NameServer;
  readonly writer: Writer;
  readonly busyWriter: BusyWriter | null;
  readonly consumers = new Map<ConsumerName, LabConsumer>();
  /** The logical slots that every standby must have. */
  readonly slots: Set<string>;
  /** What went wrong apart from the verdict's checks. */
  readonly failures: string[] = [];
  readonly #sandbox: Sandbox;
  readonly #authority: Authority | null;
  #neighbors: Neighbors | null = null;
  #lastChange: Promise<unknown> = Promise.resolve();
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;

  private constructor(options: LabOptions, parts: Parts) {
    const { sandbox, network, archive, binDir, consulBinary, patroni, currentBin } = parts;
    this.options = options;
    this.network = network;
    this.backup = new Backup(network, binDir, archive);
    this.nameServer = new NameServer(network);
    this.binDir = binDir;
    this.writer = new Writer(options.pace, ({ server, id }) => this.note(`${server} accepts writes, from row ${id}`));
    this.busyWriter = options.walRate === null ? null : new BusyWriter(options.walRate);
    this.slots = new Set(options.consumers);
    this.consul = new LabConsul(network, options, consulBinary);
    this.agents = new Agents(network, patroni, (text) => this.fail(text), {
      first: options.agentBin ?? currentBin,
      current: currentBin,
    });
    this.#sandbox = sandbox;
    this.#authority = options.secure ? makeAuthority(sandbox.folder, 'lab') : null;
    sandbox.atClose(async () => {
      this.#closing.abort();
      await network.powerOff(network.running);
    });
  }

  static async start(wanted: Partial<LabOptions> = {}): Promise<Lab> {
    const options = { ...defaultOptions, ...wanted };
    const { binDir } = await findPostgres(options.major);
    const missing = missingToManage(binDir);
    if (missing.length > 0) throw new Error(`${binDir} lacks ${missing.join(', ')}: set PG_BIN_DIR_${options.major}`);
    const consulBinary = (await findConsul()).file;
    const patroni = options.agent === 'patroni' ? await fetchPatroni() : null;
    const sandbox = await Sandbox.open();
    let lab: Lab | undefined;
    try {
      const hosts = [...members, ...(options.layout === 'apart' ? consulHosts : []), 'client', 'far'] as const;
      const network = await Network.build(sandbox, hosts, options.byName ? 'client' : undefined);
      const currentBin = options.steppingClock ? await withSteppingClock(bin, await sandbox.makeFolder('build')) : bin;
      const archive = await sandbox.makeFolder('archive', 'server');
      lab = new Lab(options, { sandbox, network, archive, binDir, consulBinary, patroni, currentBin });
      for (const host of hosts) await lab.#writeFiles(host);
      await lab.#bootstrap();
      return lab;
    } catch (cause) {
      const logs = lab === undefined ? '' : `; logs are in ${await lab.keepLogs('start')}\n${await lab.logTails()}`;
      await sandbox.close();
      throw new Error(`the lab did not start: ${String(cause)}${logs}`, { cause });
    }
  }

  close(): Promise<void> {
    return this.#sandbox.close();
  }

  /** Adds a line to lab.log. */
  note(text: string): void {
    if (!this.closed.aborted)
      appendFileSync(join(this.network.logs, 'lab.log'), `${new Date().toISOString()} ${text}\n`);
  }

  fail(text: string): void {
    this.note(`FAILED: ${text}`);
    this.failures.push(text);
  }

  /** Copies all logs out of the sandbox, and returns their new folder. */
  async keepLogs(name: string): Promise<string> {
    const parent = process.env['SLOTKEEPER_LAB_LOGS'] ?? join(tmpdir(), 'network-lab-logs');
    await mkdir(parent, { recursive: true });
    const folder = await mkdtemp(join(parent, `${name.replaceAll(/\W+/g, '-')}-`));
    await cp(this.network.logs, folder, { recursive: true });
    return folder;
  }

  async logTails(): Promise<string> {
    const files = ['lab.log', ...members.map((member) => `${this.network.nameOf(member)}-agent.log`)];
    const tails = files.map(async (file) => `--- ${file}\n${await tailOf(join(this.network.logs, file), 20)}`);
    return (await Promise.all(tails)).join('\n');
  }

  /** A connection through the lab's network, from `client`. */
  urlOf(target: keyof typeof relayPorts, user: string): string {
    const socket = `${encodeURIComponent(this.network.path('client'))}:${relayPorts[target]}`;
    return `postgresql://${user}:${password}@${socket}/postgres?sslmode=${this.options.secure ? 'no-verify' : 'disable'}`;
  }

  /** Uses the server's own Unix socket, so packet loss has no effect. */
  sql<Row extends pg.QueryResultRow>(host: Member | 'far', text: string, database = 'postgres'): Promise<Row[]> {
    return withClient(
      { host: this.network.path(host), database },
      async (client) => (await client.query<Row>(text)).rows,
    );
  }

  async rowsOn(host: Member | 'far'): Promise<ReadonlySet<number>> {
    return new Set((await this.sql<{ id: number }>(host, 'TABLE numbers')).map(({ id }) => id));
  }

  /** A GET request to the member's agent. */
  ask(member: Member, path: string): Promise<unknown> {
    const tls = this.#authority === null ? {} : { ca: this.#authority.cert, servername: member };
    return requestJson({ socketPath: this.network.path('client', `${member}.rest`), path, ...tls });
  }

  async outlook(member: Member): Promise<Prediction> {
    return (await this.ask(member, '/failover-outlook')) as Prediction;
  }

  /** Runs an operator's command and returns its exit status. One that takes more than three minutes is a failure. */
  async command(host: Member | 'client', ...words: readonly string[]): Promise<number | null> {
    const line = `${host}$ ${words.join(' ')}`;
    this.note(line);
    const started = await this.network
      .machine(host)
      .spawn(this.agents.command(words), join(this.network.logs, 'lab.log'));
    const timer = setTimeout(() => {
      this.fail(`${line} hangs`);
      void signalProgram(started, 'SIGKILL');
    }, 180_000);
    const { code } = await started.exited;
    clearTimeout(timer);
    this.note(`${line}: exit status ${String(code)}`);
    return code;
  }

  /** Runs changes to hosts and agents one after the other, where a fault and an action could otherwise interleave them. */
  inTurn<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#lastChange.then(change);
    this.#lastChange = result.catch(() => undefined);
    return result;
  }

  /** From now on, each member's host also runs an unrelated server. */
  async addNeighbors(): Promise<void> {
    if (this.#neighbors !== null) return;
    const neighbors = (this.#neighbors = new Neighbors(this.network, this.binDir));
    await Promise.all(members.map((member) => neighbors.start(member)));
  }

  async checkNeighbors(hosts: readonly Host[] = this.network.running): Promise<void> {
    for (const change of (await this.#neighbors?.changes(hosts)) ?? []) this.fail(change);
  }

  async powerOff(...hosts: readonly Host[]): Promise<void> {
    const distinct = [...new Set(hosts)];
    // The next boot would hide the evidence.
    await this.checkNeighbors(distinct);
    this.note(`power off: ${distinct.join(', ')}`);
    await this.network.powerOff(distinct);
  }

  async powerOn(host: Host): Promise<void> {
    if (this.network.isOn(host)) return;
    this.note(`power on: ${host}`);
    await this.network.powerOn(host);
    if (this.consul.hosts.includes(host)) await this.consul.start(host);
    if (isMember(host)) await Promise.all([this.#neighbors?.start(host), this.agents.start(host)]);
  }

  /** Starts the member on an empty host with another address. The former one becomes `old`, and is unplugged if it is on. */
  async replaceHost(member: Member): Promise<void> {
    if (this.consul.servers.includes(member))
      throw new Error(`${member} runs a Consul server, which cannot be replaced`);
    this.agents.abandon(member);
    await this.network.replace(member);
    this.note(`${member} is replaced by ${this.network.nameOf(member)} at ${this.network.addressOf(member)}`);
    this.nameServer.publish();
    await this.#writeFiles(member);
    await this.powerOn(member);
  }

  crashServer(member: Member): Promise<unknown> {
    // The server may be stopped already. After a reboot, another process may have its id.
    const script =
      'read -r pid <"$1/postmaster.pid" && [ "/proc/${pid#-}/cwd" -ef "$1" ] && kill -KILL "${pid#-}" || true';
    const args = ['-c', script, 'crash', dataDirOf(this.network, member)];
    return this.network.machine(member).run({ command: 'bash', args, user: 'root' });
  }

  /** The hosts of the members and of the Consul servers. */
  get serverHosts(): Host[] {
    return without(this.network.hosts, 'client', 'far');
  }

  /** Cuts a host from all other servers. Clients still reach it, so they would notice a second primary. */
  async isolate(host: Host): Promise<void> {
    this.note(`isolate: ${host}`);
    await Promise.all([this.network.cut(host, without(this.serverHosts, host)), this.cutConsul(host)]);
  }

  cutConsul(host: Host): Promise<void> {
    return this.network.cut(host, without(this.consul.hosts, host), { ports: consulPorts });
  }

  /** Ends all packet loss, and starts every host and agent that is down. */
  async repair(): Promise<void> {
    await this.network.heal();
    this.note('all faults end');
    await Promise.all(this.network.hosts.map((host) => this.powerOn(host)));
    for (const member of members) await this.agents.start(member);
  }

  async #writeFiles(host: Host): Promise<void> {
    const { network, consul } = this;
    if (isMember(host)) {
      await network.write(host, 'agent.yml', JSON.stringify(memberFile(this, host)));
      await network.write(host, replicaMethodFile, this.backup.replicaMethod);
    }
    if (host === 'client') {
      const ctl = { cacert: network.path(host, 'ca.pem'), authentication: { username: 'operator', password } };
      const file = { scope, consul: consul.accessFrom(host), ...(this.options.secure ? { ctl } : {}) };
      await network.write(host, 'agent.yml', JSON.stringify(file));
      await network.write(host, '.pgpass', `*:*:*:*:${password}\n`);
    }
    if (this.#authority === null) return;
    await network.write(host, 'ca.pem', this.#authority.cert);
    const names = [host, fullNameOf('consul'), ...(isMember(host) ? [fullNameOf(host)] : [])];
    const alternatives = ['IP:127.0.0.1', ...names.map((name) => `DNS:${name}`)].join(',');
    const ofServer = { alternatives: `${alternatives},DNS:server.dc1.consul` };
    const pairs = {
      host: this.#authority.issue(host, { alternatives }),
      ...(consul.servers.includes(host) ? { server: this.#authority.issue('server.dc1.consul', ofServer) } : {}),
    };
    for (const [name, { cert, key }] of Object.entries(pairs)) {
      await network.write(host, `${name}.pem`, cert);
      await network.write(host, `${name}.key`, key);
    }
  }

  async #bootstrap(): Promise<void> {
    const { network, consul, options } = this;
    this.note(JSON.stringify(options));
    for (const host of consul.hosts) await consul.start(host);
    const socketOf = (port: number): string => network.path('client', `.s.PGSQL.${port}`);
    const relay = startRelay(network, [
      { path: socketOf(relayPorts.connect), host: '127.0.0.1', port: 6432 },
      // By name, because a host's replacement has another address.
      { path: socketOf(relayPorts.old), host: 'old', port: 5432 },
      ...members.flatMap((member) => [
        { path: socketOf(relayPorts[member]), host: member, port: 5432 },
        { path: network.path('client', `${member}.rest`), host: member, port: 8008 },
      ]),
    ]);
    await Promise.all([relay, options.byName && this.nameServer.start()]);
    // Most scenarios need the two leaders on different hosts.
    const first = without(members, await consul.leader())[0]!;
    if (options.secure) await consul.grantAccess();
    await this.agents.start(first);
    const waiting = { what: 'a primary with its slots', timeoutMs: 180_000, intervalMs: 500 };
    const slots = 'SELECT FROM pg_replication_slots WHERE confirmed_flush_lsn IS NOT NULL';
    await eventually(async () => (await this.sql(first, slots)).length >= this.slots.size, waiting);
    const schema = `CREATE ROLE app LOGIN PASSWORD '${password}' CONNECTION LIMIT 60; CREATE TABLE numbers (id int PRIMARY KEY);
      GRANT ALL ON numbers TO app; CREATE PUBLICATION numbers FOR TABLE numbers`;
    await eventually(() => this.sql(first, schema).then(() => true), waiting);
    if (options.walRate !== null) {
      await this.sql(first, `CREATE DATABASE ${busyDatabase}`);
      await this.sql(first, bulkTable, busyDatabase);
    }
    for (const member of without(members, first)) await this.agents.start(member);
    for (const name of options.consumers) {
      const consumer = await consumerKinds[name](this);
      this.consumers.set(name, consumer);
      await consumer.start();
    }
    if (options.backup) await this.backup.take(first);
    for (const member of members) void this.writer.keepWriting(member, this.urlOf(member, 'app'), this.closed);
    void this.busyWriter?.keepWriting(() => this.#busyConnection(), this.closed);
  }

  /** The load follows the writer. */
  #busyConnection(): pg.ClientConfig | null {
    const { primary } = this.writer;
    return primary === undefined ? null : { host: this.network.path(primary), database: busyDatabase };
  }
}
