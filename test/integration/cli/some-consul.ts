import type { Terminal } from '../../../src/commands/terminal/terminal.ts';
import type { AccessOptions } from '../../../src/config/cluster-access.ts';
import type { ConsulClient } from '../../../src/consul/client.ts';
import { encodeMember } from '../../../src/consul/codec/member.ts';
import type { Member } from '../../../src/domain/cluster.ts';
import { clientOf } from '../../sandbox/consul-client.ts';
import { Sandbox } from '../../sandbox/processes.ts';
import { consulForTest } from '../../support/servers.ts';
import { aMember } from '../../support/turns.ts';

const never = new AbortController().signal;

/** A terminal that remembers what it was told. */
export interface SomeTerminal extends Terminal {
  readonly said: readonly string[];
}

/** A real Consul with clusters in it; what their agents would do to the keys a test does itself. */
export interface SomeConsul {
  readonly sandbox: Sandbox;
  readonly consul: ConsulClient;
  /** What a command gets on its command line; null = no `--scope`. */
  access(scope: string | null): AccessOptions;
  terminal(more?: Partial<Terminal>): SomeTerminal;
  /** Living members, of which the first one leads. */
  cluster(scope: string, members: readonly string[], more?: Readonly<Record<string, Partial<Member>>>): Promise<void>;
  set(path: string, value: string): Promise<unknown>;
  lock(path: string, value: string): Promise<unknown>;
  remove(path: string): Promise<unknown>;
  /** Null = there is no such key. `path` is that below the namespace, as in all of these. */
  stored(path: string): Promise<string | null>;
  /** The names of all keys of a cluster. */
  keysOf(scope: string): Promise<readonly string[]>;
  close(): Promise<void>;
}

export async function someConsul(): Promise<SomeConsul> {
  const sandbox = await Sandbox.open();
  const { address, prefix } = await consulForTest(sandbox);
  const consul = clientOf(address);
  const spec = { ttlSeconds: 600, lockDelaySeconds: 0, behavior: 'delete', nodeChecks: [], serviceChecks: [] } as const;
  const session = await consul.createSession({ name: 'members', ...spec }, never);
  const keyOf = (path: string): string => `${prefix}/${path}`;
  const read = async (path: string) =>
    (await consul.readPrefix(keyOf(path), { index: 0, waitMs: 0, signal: never })).entries;
  const set = (path: string, value: string) => consul.transact([{ verb: 'set', key: keyOf(path), value }], never);
  const lock = (path: string, value: string) =>
    consul.transact([{ verb: 'lock', key: keyOf(path), value, session }], never);
  return {
    ...{ sandbox, consul, set, lock },
    access: (scope) => ({
      configFile: null,
      consul: `${address.host}:${address.port}`,
      scope,
      namespace: prefix,
      tokenFile: null,
    }),
    terminal: (more = {}) => {
      const said: string[] = [];
      const say = (line: string): void => void said.push(line);
      const rest = { columns: null, colour: false, env: {}, onHangup: () => undefined, stop: never, confirm: null };
      return { said, out: say, err: say, ...rest, readInput: () => Promise.resolve(''), ...more };
    },
    cluster: async (scope, members, more = {}) => {
      await set(`${scope}/config`, '{"ttl":30}');
      if (members[0] !== undefined) await lock(`${scope}/leader`, members[0]);
      for (const name of members) await lock(`${scope}/members/${name}`, encodeMember(aMember(name, more[name])));
    },
    remove: (path) => consul.transact([{ verb: 'delete', key: keyOf(path) }], never),
    stored: async (path) => (await read(path)).find(({ key }) => key === keyOf(path))?.value ?? null,
    keysOf: async (scope) => (await read(`${scope}/`)).map(({ key }) => key.slice(keyOf(`${scope}/`).length)),
    close: async () => {
      consul.close();
      await sandbox.close();
    },
  };
}
