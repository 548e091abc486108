import { chown, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { serverUser } from '../../sandbox/server-user.ts';
import { firstNumberOf, without, type Host, type Member } from './hosts.ts';
import { Machine, requireNamespaces, type Program } from './machine.ts';

export interface Loss {
  /** A port or a range, at either end of a connection; all traffic by default. */
  readonly ports?: string;
  readonly percent?: number;
}

/** What a host keeps while it is off, and what its replacement does not inherit. */
interface Hardware {
  /** Of its folder and its logs. */
  readonly name: string;
  /** The last part of its addresses. */
  readonly number: number;
  /** The rules by which it drops packets. */
  readonly losses: string[];
  /** Null while it is off. */
  machine: Machine | null;
}

/** Those of the subnet, in a range that is reserved for documentation. */
const numbers = Array.from({ length: 14 }, (_, index) => index + 1);
const addressWith = (number: number): string => `192.0.2.${number}`;
const macWith = (number: number): string => `02:00:00:00:00:0${number.toString(16)}`;

/**
 * Hosts on a bridge that has no uplink. Packets are dropped at the receiver and ARP entries are permanent, so a sender never gets
 * an error.
 */
export class Network {
  /** Without `old`. */
  readonly hosts: readonly Host[];
  /** The folder with the logs of all hosts. */
  readonly logs: string;
  readonly #sandbox: Sandbox;
  readonly #bridge: Machine;
  readonly #nameServer: Host | undefined;
  readonly #hardware = new Map<Host, Hardware>();
  #replacements = 0;

  private constructor(sandbox: Sandbox, hosts: readonly Host[], bridge: Machine, logs: string, nameServer?: Host) {
    this.#sandbox = sandbox;
    this.hosts = hosts;
    this.#bridge = bridge;
    this.logs = logs;
    this.#nameServer = nameServer;
  }

  /** All hosts but `far` ask `nameServer` for names that /etc/hosts lacks. By default each asks itself. */
  static async build(sandbox: Sandbox, hosts: readonly Host[], nameServer?: Host): Promise<Network> {
    await requireNamespaces();
    await writeFile(join(sandbox.folder, 'hosts'), '');
    const bridge = await Machine.boot(sandbox, await sandbox.makeFolder('bridge'), '');
    await bridge.configure('ip link add name lan up type bridge');
    const network = new Network(sandbox, hosts, bridge, await sandbox.makeFolder('logs', 'server'), nameServer);
    for (const host of hosts) await network.#install(host, host, firstNumberOf(host));
    await Promise.all(hosts.map((host) => network.powerOn(host)));
    return network;
  }

  /** The host's own name, until it is replaced. */
  nameOf(host: Host): string {
    return this.#of(host).name;
  }

  addressOf(host: Host): string {
    return addressWith(this.#of(host).number);
  }

  /** A path on the host's disk, which survives a loss of power. */
  path(host: Host, ...names: readonly string[]): string {
    return join(this.#sandbox.folder, this.nameOf(host), ...names);
  }

  /** Writes a file that only the server user can read, and returns its path. */
  async write(host: Host, name: string, text: string): Promise<string> {
    const file = this.path(host, name);
    await writeFile(file, text, { mode: 0o600 });
    const user = serverUser();
    if (user !== undefined) await chown(file, user.uid, user.gid);
    return file;
  }

  isOn(host: Host): boolean {
    return this.#hardware.get(host)?.machine != null;
  }

  /** The hosts that are on, including `old`. */
  get running(): Host[] {
    return [...this.#hardware.keys()].filter((host) => this.isOn(host));
  }

  machine(host: Host): Machine {
    const { machine } = this.#of(host);
    if (machine === null) throw new Error(`${host} is off`);
    return machine;
  }

  spawn(host: Host, name: string, program: Program): Promise<SandboxProcess> {
    return this.machine(host).spawn(program, join(this.logs, `${this.nameOf(host)}-${name}.log`));
  }

  /** Packet loss that began earlier still applies. */
  async powerOn(host: Host): Promise<void> {
    const hardware = this.#of(host);
    const { number, losses } = hardware;
    const resolver =
      this.#nameServer === undefined || host === 'far'
        ? 'nameserver 127.0.0.1\noptions timeout:2 attempts:1\n'
        : `nameserver ${this.addressOf(this.#nameServer)}\n`;
    const machine = await Machine.boot(this.#sandbox, this.path(host), resolver);
    await this.#bridge.configure(
      `ip link add name to-${number} up master lan type veth peer name eth0 address ${macWith(number)} netns ${machine.pid}`,
    );
    // A peer's packet may create an entry first.
    const neighbors = numbers
      .filter((peer) => peer !== number)
      .map((peer) => `neighbor replace ${addressWith(peer)} lladdr ${macWith(peer)} dev eth0 nud permanent`);
    const setup = [
      'link set lo up',
      'link set eth0 up',
      `address add ${addressWith(number)}/28 dev eth0`,
      ...neighbors,
    ];
    const firewall = ['add table ip lab', 'add chain ip lab loss { type filter hook input priority 0; }', ...losses];
    await machine.configure(`nft '${firewall.join('; ')}'
      echo '${setup.join('\n')}' | ip -batch -`);
    hardware.machine = machine;
  }

  /** The hosts are unplugged first: otherwise the kernel would close their connections for them. */
  async powerOff(hosts: readonly Host[]): Promise<void> {
    const machines = hosts.map((host) => this.machine(host));
    for (const host of hosts) this.#of(host).machine = null;
    await this.#links(hosts, (link) => `link set ${link} nomaster`);
    await this.#links(hosts, (link) => `link delete ${link}`);
    await Promise.all(machines.map((machine) => machine.halt()));
  }

  /**
   * Gives the member a host that is off, with an empty disk and another address. Its former host becomes `old`: it is unplugged,
   * and keeps running if it was on.
   */
  async replace(member: Member): Promise<void> {
    if (this.isOn('old')) throw new Error('the host that was replaced last is still on');
    if (this.isOn(member)) await this.#links([member], (link) => `link set ${link} nomaster`);
    const taken = [...this.#hardware.values()].map(({ number }) => number);
    this.#hardware.set('old', this.#of(member));
    this.#replacements += 1;
    const free = numbers.findLast((number) => !taken.includes(number))!;
    await this.#install(member, `${member}-new${this.#replacements}`, free);
  }

  async plugIn(host: Host): Promise<void> {
    await this.#links([host], (link) => `link set ${link} master lan`);
  }

  /** Drops packets in one direction. */
  async drop(senders: readonly Host[], receivers: readonly Host[], { ports, percent }: Loss = {}): Promise<void> {
    const ends =
      ports === undefined ? [''] : ['sport', 'dport'].map((end) => `meta l4proto { tcp, udp } th ${end} ${ports}`);
    const share = percent === undefined ? '' : `numgen random mod 100 < ${percent}`;
    const matchesAt = (receiver: Host): string[] =>
      without(senders, receiver).flatMap((sender) =>
        ends.map((end) => `ip saddr ${this.addressOf(sender)} ${end} ${share}`),
      );
    await Promise.all(receivers.map((receiver) => this.#dropAt(receiver, matchesAt(receiver))));
  }

  /** Drops the packets that the host sends to a TCP port of its own. */
  dropLocally(host: Host, port: number): Promise<void> {
    return this.#dropAt(host, [`iifname lo tcp dport ${port}`]);
  }

  /** Drops packets in both directions. */
  async cut(host: Host, peers: readonly Host[], loss: Loss = {}): Promise<void> {
    await Promise.all([this.drop([host], peers, loss), this.drop(peers, [host], loss)]);
  }

  async heal(): Promise<void> {
    for (const { losses } of this.#hardware.values()) losses.length = 0;
    await Promise.all(this.running.map((host) => this.machine(host).configure('nft flush chain ip lab loss')));
  }

  async #dropAt(receiver: Host, matches: readonly string[]): Promise<void> {
    const rules = matches.map((match) => `add rule ip lab loss ${match} drop`);
    const { losses, machine } = this.#of(receiver);
    losses.push(...rules);
    await machine?.configure(`nft '${rules.join('; ')}'`);
  }

  #of(host: Host): Hardware {
    const hardware = this.#hardware.get(host);
    if (hardware === undefined) throw new Error(`this lab has no host ${host}`);
    return hardware;
  }

  async #install(host: Host, name: string, number: number): Promise<void> {
    await this.#sandbox.makeFolder(name, 'server');
    this.#hardware.set(host, { name, number, losses: [], machine: null });
    const lines = [...this.#hardware.keys()].map((each) => `${this.addressOf(each)} ${each}\n`);
    // In place, because every host has the file mounted.
    await writeFile(join(this.#sandbox.folder, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`);
  }

  #links(hosts: readonly Host[], command: (link: string) => string): Promise<string> {
    const lines = hosts.map((host) => command(`to-${this.#of(host).number}`));
    return this.#bridge.configure(`echo '${lines.join('\n')}' | ip -batch -`);
  }
}
