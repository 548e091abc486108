import { chown, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { serverUser } from '../../sandbox/server-user.ts';
import { addressOf, macOf, without, type Host } from './hosts.ts';
import { Machine, requireNamespaces, type Program } from './machine.ts';

export interface Loss {
  /** A port or a range, at either end of a connection; all traffic by default. */
  readonly ports?: string;
  readonly percent?: number;
}

/**
 * Hosts on a bridge that has no uplink. Packets are dropped at the receiver and ARP entries are permanent, so a sender never gets
 * an error.
 */
export class Network {
  readonly hosts: readonly Host[];
  /** The folder with the logs of all hosts. */
  readonly logs: string;
  readonly #sandbox: Sandbox;
  readonly #bridge: Machine;
  readonly #machines = new Map<Host, Machine>();

  private constructor(sandbox: Sandbox, hosts: readonly Host[], bridge: Machine, logs: string) {
    this.#sandbox = sandbox;
    this.hosts = hosts;
    this.#bridge = bridge;
    this.logs = logs;
  }

  static async build(sandbox: Sandbox, hosts: readonly Host[]): Promise<Network> {
    await requireNamespaces();
    const names = hosts.map((host) => `${addressOf(host)} ${host}\n`).join('');
    await writeFile(join(sandbox.folder, 'hosts'), `127.0.0.1 localhost\n${names}`);
    await writeFile(join(sandbox.folder, 'resolv.conf'), 'nameserver 127.0.0.1\noptions timeout:2 attempts:1\n');
    const bridge = await Machine.boot(sandbox, await sandbox.makeFolder('bridge'));
    await bridge.configure('ip link add name lan up type bridge');
    const network = new Network(sandbox, hosts, bridge, await sandbox.makeFolder('logs', 'server'));
    for (const host of hosts) await sandbox.makeFolder(host, 'server');
    await Promise.all(hosts.map((host) => network.powerOn(host)));
    return network;
  }

  /** A path on the host's disk, which survives a loss of power. */
  path(host: Host, ...names: readonly string[]): string {
    return join(this.#sandbox.folder, host, ...names);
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
    return this.#machines.has(host);
  }

  machine(host: Host): Machine {
    const machine = this.#machines.get(host);
    if (machine === undefined) throw new Error(`${host} is off`);
    return machine;
  }

  spawn(host: Host, name: string, program: Program): Promise<SandboxProcess> {
    return this.machine(host).spawn(program, join(this.logs, `${host}-${name}.log`));
  }

  async powerOn(host: Host): Promise<void> {
    const machine = await Machine.boot(this.#sandbox, this.path(host));
    await this.#bridge.configure(
      `ip link add name to-${host} up master lan type veth peer name eth0 address ${macOf(host)} netns ${machine.pid}`,
    );
    // A peer's packet may create an entry first.
    const neighbors = without(this.hosts, host).map(
      (peer) => `neighbor replace ${addressOf(peer)} lladdr ${macOf(peer)} dev eth0 nud permanent`,
    );
    const setup = ['link set lo up', 'link set eth0 up', `address add ${addressOf(host)}/28 dev eth0`, ...neighbors];
    await machine.configure(`echo '${setup.join('\n')}' | ip -batch -
      nft 'add table ip lab; add chain ip lab loss { type filter hook input priority 0; }'`);
    this.#machines.set(host, machine);
  }

  /** The hosts are unplugged first: otherwise the kernel would close their connections for them. */
  async powerOff(hosts: readonly Host[]): Promise<void> {
    const machines = hosts.map((host) => this.machine(host));
    const links = (command: (link: string) => string): Promise<string> =>
      this.#bridge.configure(`echo '${hosts.map((host) => command(`to-${host}`)).join('\n')}' | ip -batch -`);
    for (const host of hosts) this.#machines.delete(host);
    await links((link) => `link set ${link} nomaster`);
    await links((link) => `link delete ${link}`);
    await Promise.all(machines.map((machine) => machine.halt()));
  }

  /** Drops packets in one direction. */
  async drop(senders: readonly Host[], receivers: readonly Host[], { ports, percent }: Loss = {}): Promise<void> {
    const ends =
      ports === undefined ? [''] : ['sport', 'dport'].map((end) => `meta l4proto { tcp, udp } th ${end} ${ports}`);
    const share = percent === undefined ? '' : `numgen random mod 100 < ${percent}`;
    const dropAt = (receiver: Host): Promise<string> => {
      const rules = without(senders, receiver).flatMap((sender) =>
        ends.map((end) => `add rule ip lab loss ip saddr ${addressOf(sender)} ${end} ${share} drop`),
      );
      return this.machine(receiver).configure(`nft '${rules.join('; ')}'`);
    };
    await Promise.all(receivers.filter((host) => this.isOn(host)).map(dropAt));
  }

  /** Drops packets in both directions. */
  async cut(host: Host, peers: readonly Host[], loss: Loss = {}): Promise<void> {
    await Promise.all([this.drop([host], peers, loss), this.drop(peers, [host], loss)]);
  }

  async heal(): Promise<void> {
    await Promise.all([...this.#machines.values()].map((machine) => machine.configure('nft flush chain ip lab loss')));
  }
}
