import { appendFileSync } from 'node:fs';
import { cp, mkdir, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import type pg from 'pg';
import { missingToManage } from '../../sandbox/binaries.ts';
import { findConsul, findPostgres } from '../../sandbox/locate.ts';
import { Sandbox, tailOf } from '../../sandbox/processes.ts';
import { makeAuthority, type Authority } from '../certificates.ts';
import { eventually } from '../eventually.ts';
import { fetchPatroni, type Patroni } from '../patroni/fetch.ts';
import type { Prediction } from '../verdict/evidence.ts';
import { Agents } from './agents.ts';
import { LabConsul } from './consul.ts';
import { consumerKinds, type LabConsumer } from './consumers.ts';
import {
  addressOf,
  consulHosts,
  consulPorts,
  isMember,
  members,
  scope,
  without,
  type Host,
  type Member,
} from './hosts.ts';
import { signalProgram } from './machine.ts';
import { memberFile, password } from './member-file.ts';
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
}

/** The port numbers in the names of the relay's sockets. */
const relayPorts = { n1: 5001, n2: 5002, n3: 5003, connect: 6432 };

/** A managed cluster of three members on a network of its own, with a writer and consumers. See docs/network-lab.md. */
export class Lab {
  readonly options: LabOptions;
  readonly network: Network;
  readonly consul: LabConsul;
  readonly agents: Agents;
  readonly binDir: string;
  readonly archive: string;
  readonly writer: Writer;
  readonly consumers = new Map<ConsumerName, LabConsumer>();
  /** The logical slots that every standby must have. */
  readonly slots: Set<string>;
  /** What went wrong apart from the verdict's checks. */
  readonly failures: string[] = [];
  readonly #sandbox: Sandbox;
  readonly #authority: Authority | null;
  readonly #closing = new AbortController();
  readonly closed: AbortSignal = this.#closing.signal;

  private constructor(options: LabOptions, { sandbox, network, archive, binDir, consulBinary, patroni }: Parts) {
    this.options = options;
    this.network = network;
    this.archive = archive;
    this.binDir = binDir;
    this.writer = new Writer(options.pace, ({ server, id }) => this.note(`${server} accepts writes, from row ${id}`));
    this.slots = new Set(options.consumers);
    this.consul = new LabConsul(network, options, consulBinary);
    this.agents = new Agents(network, patroni, (text) => this.fail(text), options.agentBin);
    this.#sandbox = sandbox;
    this.#authority = options.secure ? makeAuthority(sandbox.folder, 'lab') : null;
    sandbox.atClose(async () => {
      this.#closing.abort();
      await network.powerOff(network.hosts.filter((host) => network.isOn(host)));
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
      const network = await Network.build(sandbox, [
        ...members,
        ...(options.layout === 'apart' ? consulHosts : []),
        'client',
        'far',
      ]);
      const archive = await sandbox.makeFolder('archive', 'server');
      lab = new Lab(options, { sandbox, network, archive, binDir, consulBinary, patroni });
      await lab.#writeFiles();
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
    const files = ['lab.log', ...members.map((member) => `${member}-agent.log`)];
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

  async outlook(member: Member): Promise<Prediction> {
    const tls = this.#authority === null ? {} : { ca: this.#authority.cert, servername: member };
    const socketPath = this.network.path('client', `${member}.rest`);
    return (await requestJson({ socketPath, path: '/failover-outlook', ...tls })) as Prediction;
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

  powerOff(...hosts: readonly Host[]): Promise<void> {
    this.note(`power off: ${hosts.join(', ')}`);
    return this.network.powerOff([...new Set(hosts)]);
  }

  async powerOn(host: Host): Promise<void> {
    if (this.network.isOn(host)) return;
    this.note(`power on: ${host}`);
    await this.network.powerOn(host);
    if (this.consul.hosts.includes(host)) await this.consul.start(host);
    if (isMember(host)) await this.agents.start(host);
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

  async #writeFiles(): Promise<void> {
    const { network, consul } = this;
    for (const member of members) await network.write(member, 'agent.yml', JSON.stringify(memberFile(this, member)));
    const ctl = { cacert: network.path('client', 'ca.pem'), authentication: { username: 'operator', password } };
    await network.write(
      'client',
      'agent.yml',
      JSON.stringify({ scope, consul: consul.accessFrom('client'), ...(this.options.secure ? { ctl } : {}) }),
    );
    await network.write('client', '.pgpass', `*:*:*:*:${password}\n`);
    if (this.#authority === null) return;
    const server = this.#authority.issue('server.dc1.consul');
    for (const host of network.hosts) {
      await network.write(host, 'ca.pem', this.#authority.cert);
      const pairs = { host: this.#authority.issue(host), ...(consul.servers.includes(host) ? { server } : {}) };
      for (const [name, { cert, key }] of Object.entries(pairs)) {
        await network.write(host, `${name}.pem`, cert);
        await network.write(host, `${name}.key`, key);
      }
    }
  }

  async #bootstrap(): Promise<void> {
    const { network, consul, options } = this;
    this.note(JSON.stringify(options));
    for (const host of consul.hosts) await consul.start(host);
    const socketOf = (port: number): string => network.path('client', `.s.PGSQL.${port}`);
    await startRelay(network, [
      { path: socketOf(relayPorts.connect), host: '127.0.0.1', port: 6432 },
      ...members.flatMap((member) => [
        { path: socketOf(relayPorts[member]), host: addressOf(member), port: 5432 },
        { path: network.path('client', `${member}.rest`), host: addressOf(member), port: 8008 },
      ]),
    ]);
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
    for (const member of without(members, first)) await this.agents.start(member);
    for (const name of options.consumers) {
      const consumer = await consumerKinds[name](this);
      this.consumers.set(name, consumer);
      await consumer.start();
    }
    for (const member of members) void this.writer.keepWriting(member, this.urlOf(member, 'app'), this.closed);
  }
}
