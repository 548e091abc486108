import { equal } from '../../base/equal.ts';
import { formatAddress } from '../../config/address.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import type { RestConfig } from '../../config/sections/restapi.ts';
import { settingsOfFile } from '../../config/settings.ts';
import { yamlText } from '../../config/yaml/output.ts';
import type { Ha } from '../../domain/config.ts';
import type { FoundServer } from './found.ts';
import type { Introduction } from './postgres/introduction.ts';
import type { ServerCommands } from './server-commands.ts';
import { isLocal } from './suggestions.ts';

/** All that a configuration file is made from. */
export interface Answers {
  readonly scope: string;
  /** Absent = the default. */
  readonly namespace?: string;
  readonly name: string;
  readonly ha: Ha;
  /** Write `ha: observe`, although it is the default, so that traces of a former Patroni are ignored. */
  readonly isHaExplicit?: boolean;
  /** How other hosts reach this one. */
  readonly host: string;
  readonly port: number;
  readonly restPort: number;
  /** The addresses of the REST interface, where they are kept from the previous file. They override `restPort`. */
  readonly restAddresses?: Pick<RestConfig, 'listen' | 'connectAddress'>;
  readonly consul: ConsulConfig;
  readonly server: FoundServer;
  /** How the agent logs in on other members; both null = without a password. */
  readonly password: string | null;
  readonly passfile: string | null;
  /** How the agent starts and stops the server; null = by pg_ctl. */
  readonly commands: ServerCommands | null;
}

type Value = string | number | boolean;
type Line = readonly [name: string, value: Value];

/** The usual folder of the socket under both of its names. It need not be in the file. */
const usualSocketFolders = ['/var/run/postgresql', '/run/postgresql'];

/** The settings of the file by their names with dots, without those that have their default value. */
export function settingsFor(answers: Answers): readonly Line[] {
  const { scope, name, ha, consul, host, port, restPort, server, password, passfile, commands } = answers;
  const { says, socketFolder, username, binDir } = server;
  const given = (setting: string, value: Value | null): readonly Line[] => (value === null ? [] : [[setting, value]]);
  const listen = listenText(says);
  const connect = formatAddress({ host, port });
  const isUsualSocket = socketFolder === null || usualSocketFolders.includes(socketFolder);
  const restListen = answers.restAddresses?.listen ?? { host: isLocal(host) ? '127.0.0.1' : '0.0.0.0', port: restPort };
  const restConnect = answers.restAddresses?.connectAddress ?? (isLocal(host) ? restListen : { host, port: restPort });
  const rest: readonly Line[] = [
    ['restapi.listen', formatAddress(restListen)],
    ...given('restapi.connect_address', equal(restConnect, restListen) ? null : formatAddress(restConnect)),
    ['restapi.allowlist_include_members', !isLocal(restListen.host)],
  ];
  const all: readonly Line[] = [
    ['scope', scope],
    ...given('namespace', answers.namespace === 'service' ? null : (answers.namespace ?? null)),
    ['name', name],
    // `observe` is the default, unless a Patroni leads.
    ...given('ha', ha === 'observe' && answers.isHaExplicit !== true ? null : ha),
    consulAddress(consul),
    ...given('consul.token_file', consul.tokenFile),
    ...given('consul.dc', consul.dc),
    ['consul.verify', consul.verify],
    ...given('consul.cacert', consul.cacert),
    ...given('consul.capath', consul.capath ?? null),
    ...given('consul.tls_server_name', consul.tlsServerName ?? null),
    ...given('consul.enterprise_namespace', consul.enterpriseNamespace ?? null),
    ...given('consul.partition', consul.partition ?? null),
    ...given('consul.cert', consul.cert),
    ...given('consul.key', consul.key === consul.cert ? null : consul.key),
    ...rest,
    ['postgresql.listen', listen],
    ...given('postgresql.connect_address', connect === listen ? null : connect),
    ['postgresql.data_dir', says.dataDir],
    ...given('postgresql.bin_dir', binDir),
    ...given('postgresql.commands.start', commands?.start ?? null),
    ...given('postgresql.commands.stop', commands?.stop ?? null),
    ['postgresql.use_unix_socket', socketFolder !== null],
    ...given('postgresql.parameters.unix_socket_directories', isUsualSocket ? null : socketFolder),
    ['postgresql.authentication.superuser.username', username],
    ...given('postgresql.authentication.superuser.password', password),
    // With `ha: manage` the other name is that of a file which slotkeeper writes.
    ...given(ha === 'manage' ? 'postgresql.passfile' : 'postgresql.pgpass', passfile),
  ];
  const defaults = new Map(settingsOfFile().map((setting) => [setting.name, setting.fallback]));
  return all.filter(([setting, value]) => defaults.get(setting) !== value);
}

/** As `postgresql.listen` has it: only the last host stands beside the port. */
function listenText({ listenAddresses, port }: Pick<Introduction, 'listenAddresses' | 'port'>): string {
  const hosts = listenAddresses.split(',').flatMap((host) => (host.trim() === '' ? [] : [host.trim()]));
  return [...hosts.slice(0, -1), formatAddress({ host: hosts.at(-1) ?? 'localhost', port })].join(',');
}

export const fileHeader = '# Written by slotkeeper init.';

const width = 80;

/** A configuration file with a few words on each setting: those with which the setting is declared. */
export function configFileText(settings: readonly Line[]): string {
  const says = new Map(settingsOfFile().map((setting) => [setting.name, setting.says]));
  const commentOn = (name: string): string => (says.get(name) ?? ownComments[name] ?? '').replaceAll('`', '');
  const lines = settings.flatMap(([name, value], at): readonly (readonly [text: string, comment: string])[] => {
    const path = name.split('.');
    const before = settings[at - 1]?.[0].split('.') ?? [];
    const shared = path.findIndex((key, level) => key !== before[level] || level === path.length - 1);
    return path.slice(shared).map((key, index, rest) => {
      const isLast = index === rest.length - 1;
      const text = `${'  '.repeat(shared + index)}${key}:`;
      return isLast ? [`${text} ${yamlText(value)}`, commentOn(name)] : [text, ''];
    });
  });
  const column = Math.max(...lines.map(([text]) => (text.length <= width / 2 ? text.length : 0)));
  const written = lines.flatMap(([text, comment]) => {
    if (comment === '') return [text];
    const line = `${text.padEnd(column)} # ${comment}`;
    return line.length <= width ? [line] : [`${/^ */.exec(text)?.[0] ?? ''}# ${comment}`, text];
  });
  return [`${fileHeader} To list all settings, run: slotkeeper settings`, '', ...written, ''].join('\n');
}

function consulAddress(consul: ConsulConfig): [setting: string, value: string] {
  if (consul.socketPath !== undefined) return ['consul.url', `unix://${consul.socketPath}`];
  const address = formatAddress(consul);
  return consul.scheme === 'http' ? ['consul.host', address] : ['consul.url', `https://${address}`];
}

const passwordFile = 'a password file in the format of .pgpass';
/** Comments for settings that are part of a larger one, or have two names. */
const ownComments: Readonly<Record<string, string>> = {
  'postgresql.parameters.unix_socket_directories': 'the directory of that socket',
  'postgresql.passfile': passwordFile,
};
