import { existsSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { listed } from '../../base/listed.ts';
import { printable } from '../../base/printable.ts';
import { type AgentConfig, decodeAgentConfig } from '../../config/agent.ts';
import { mistakeIn } from '../../config/check-setting.ts';
import type { ConsulConfig } from '../../config/sections/consul.ts';
import { leaderName } from '../../domain/cluster.ts';
import { versionText } from '../../domain/version.ts';
import { sslVariables } from '../../postgres/connection/ssl-options.ts';
import { agentConfig } from '../agent.ts';
import { defaultConfigFile } from '../arguments/default-file.ts';
import type { Finding } from '../doctor/checkup.ts';
import { diagnose, findingLines } from '../doctor/doctor.ts';
import { patroniHookFindings } from '../doctor/patroni-hook.ts';
import { type SkippedCheck, skippedLines } from '../doctor/skipped.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { ConfigurationError, UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { answersFor, type InitOptions } from './answers.ts';
import { configFileText, settingsFor } from './config-file.ts';
import { type Found, type FoundServer, knownScope } from './found.ts';
import { clustersIn, consulClient, consulOf, hostName, ownAddresses, withOwnCluster } from './host.ts';
import { presentFile, refuseUnwritable, writeConfigFile } from './place.ts';
import type { Manager } from './postgres/introduction.ts';
import { consulAgain, droppedSettings, findServerAgain, previousConfig } from './previous.ts';
import {
  askForToken,
  isWriteDenied,
  standardInput,
  tokenFileFor,
  tokenFromInput,
  tokenIn,
  tokenInstructions,
} from './token.ts';

const managerWords: Readonly<Record<Manager, string>> = {
  patroni: 'Patroni manages this cluster. slotkeeper manages only its logical slots.',
  repmgr: 'repmgr manages this cluster. slotkeeper follows whichever server it promotes.',
  pg_auto_failover: 'pg_auto_failover manages this cluster. slotkeeper follows whichever server it promotes.',
};

const noCluster = { leader: null } as Parameters<typeof leaderName>[0];

/**
 * `slotkeeper init`: writes the agent's configuration file from what the running server and Consul report, and asks a
 * person for the rest. An existing file is replaced only if somebody agrees. The same options then lead to the same
 * result.
 */
export async function init(options: InitOptions, terminal: Terminal): Promise<ExitCode> {
  const { configFile, yes, force } = options;
  if (!yes && terminal.ask === undefined)
    throw new UsageError(
      'cannot ask questions without a terminal; use --yes to accept the detected values, and options for the rest',
    );
  const piped = options.tokenFile === standardInput ? await tokenFromInput(terminal) : null;
  const before = await presentFile(configFile);
  if (before !== null && !force && !(await isToBeReplaced(configFile, yes, terminal))) {
    const config = await agentConfig({ configFile, ha: null }, { env: {}, stop: terminal.stop });
    refuseOthers(config, options);
    if (piped !== null && piped !== (config.consul.token ?? (await tokenIn(config.consul.tokenFile))))
      throw new Error(`${configFile} already exists with a different token; use --force to overwrite it`);
    terminal.out(`${configFile} already exists, and was not changed.`);
    const giveToken = `Then save the token's SecretID in a file, and name that file as consul.token_file in ${configFile}.`;
    return conclude(config, configFile, giveToken, terminal);
  }
  await refuseUnwritable(configFile);
  const previous = before === null ? null : await previousConfig(configFile, terminal.stop);
  const namespace = previous?.namespace ?? 'service';
  const { consul, ownToken } = await consulAccess(options, previous, piped, terminal);
  const found = await explore(
    consul,
    { namespace, scope: options.scope },
    () => findServerAgain(options, previous, terminal),
    terminal.stop,
  );
  for (const line of summaryLines(found)) terminal.out(printable(line));
  const tokenFile = ownToken === null ? consul.tokenFile : tokenFileFor(configFile);
  // Another server on this host is another member.
  const isSameServer = previous !== null && (await isSamePath(previous.postgresql.dataDir, found.server.says.dataDir));
  const kept = isSameServer ? previous : null;
  const withScope = async (scope: string): Promise<Found> => {
    const client = consulClient(consul);
    const clusters = withOwnCluster(found.clusters, client, { namespace, scope }, terminal.stop);
    return { ...found, clusters: await clusters.finally(() => client.close()) };
  };
  const { answers, notes } = await answersFor({ found, withScope }, { ...consul, tokenFile }, options, kept, terminal);
  const text = configFileText(settingsFor({ ...answers, namespace }));
  const read = decodeAgentConfig(text, {});
  if ('problems' in read)
    throw new ConfigurationError('no file was written, because it would be invalid', read.problems);
  if (ownToken !== null) await writeConfigFile(tokenFileFor(configFile), `${ownToken}\n`, found.server.account);
  await writeConfigFile(configFile, text, found.server.account);
  terminal.out(`\nWrote ${configFile}${ownToken === null ? '' : `, and the token to ${tokenFileFor(configFile)}`}.`);
  const dropped = droppedSettings(before ?? '', text);
  for (const note of [
    ...notes,
    ...(tokenFile === null && consul.token !== null ? [tokenNotSaved] : []),
    ...unsavedSsl(terminal),
    ...(dropped.length === 0 ? [] : [`these settings are no longer in the file: ${dropped.join(', ')}`]),
  ])
    terminal.out(printable(`  ! ${note}`));
  const written = await agentConfig({ configFile, ha: null }, { env: {}, stop: terminal.stop });
  const again = shell`slotkeeper init ${configFile} --yes --force --token-file -`.text;
  return conclude(written, configFile, `Then enter the token's SecretID into this command:\n  ${again}`, terminal);
}

const tokenNotSaved = 'the token in CONSUL_HTTP_TOKEN was not saved, because the agent should have a token of its own';

/** The variables are the operator's, and may name files that the agent cannot read. */
function unsavedSsl({ env }: Terminal): readonly string[] {
  const given = Object.entries(sslVariables).filter(([, variable]) => (env[variable] ?? '') !== '');
  if (given.length === 0) return [];
  const [options, variables] = [listed(given.map(([option]) => option)), listed(given.map(([, name]) => name))];
  return [`the agent does not inherit ${variables}; set ${options} in postgresql.authentication.superuser`];
}

/** How `init` reaches Consul. `ownToken`: the agent's token, if it is in no file yet. */
async function consulAccess(
  options: InitOptions,
  previous: AgentConfig | null,
  piped: string | null,
  terminal: Terminal,
): Promise<{ readonly consul: ConsulConfig; readonly ownToken: string | null }> {
  // The agent is started from another directory.
  const tokenFile = options.tokenFile === null || piped !== null ? null : resolve(options.tokenFile);
  const consul = consulAgain(consulOf({ consul: options.consul, tokenFile }, terminal.env), options, previous);
  // A token from the environment is the operator's.
  let ownToken = piped ?? (consul.token === previous?.consul.token ? consul.token : null);
  if (ownToken === null && consul.tokenFile === null && !options.yes && terminal.ask !== undefined) {
    const use = { namespace: previous?.namespace ?? 'service', scope: options.scope ?? previous?.scope ?? null };
    if (await isWriteDenied({ ...consul, token: null }, use, terminal.stop))
      ownToken = await askForToken(consul, use, terminal, terminal.ask);
  }
  return { consul: ownToken === null ? consul : { ...consul, token: ownToken, tokenFile: null }, ownToken };
}

async function explore(
  consul: ConsulConfig,
  { namespace, scope: given }: { readonly namespace: string; readonly scope: string | null },
  findServer: () => Promise<FoundServer>,
  signal: AbortSignal,
): Promise<Found> {
  const client = consulClient(consul);
  try {
    const visible = await clustersIn(client, namespace, signal);
    const addresses = await ownAddresses(client, consul, signal);
    const server = await findServer();
    const scope = given ?? knownScope({ server, clusters: visible });
    // An invalid --scope is reported with the other answers.
    const isUsable = scope !== null && mistakeIn('scope', scope) === null;
    const clusters = isUsable ? await withOwnCluster(visible, client, { namespace, scope }, signal) : visible;
    return { server, clusters, addresses, hostName: hostName() };
  } finally {
    client.close();
  }
}

async function isSamePath(one: string, other: string): Promise<boolean> {
  const [a, b] = await Promise.all([one, other].map((path) => realpath(path).catch(() => path)));
  return a === b;
}

function isToBeReplaced(configFile: string, yes: boolean, { confirm }: Terminal): Promise<boolean> {
  if (yes || confirm === null) return Promise.resolve(false);
  return confirm(`${configFile} already exists. Overwrite it?`);
}

/** Throws if the file contradicts the options. */
function refuseOthers(config: AgentConfig, options: InitOptions): void {
  const { scope, name, ha, postgresql } = config;
  const wanted = options.connectAddress?.replace(/:\d+$/, '') ?? null;
  const resolved = (path: string | null): string | null =>
    path === null || path === standardInput ? null : resolve(path);
  const said = [
    ['scope', scope, options.scope],
    ['name', name, options.name],
    ['ha', ha, options.ha],
    ['postgresql.connect_address', postgresql.connectAddress.host, wanted],
    ['consul.token_file', resolved(config.consul.tokenFile), resolved(options.tokenFile)],
  ] as const;
  const others = said.filter(([, present, asked]) => asked !== null && asked !== present);
  if (others.length === 0) return;
  const words = others.map(([setting, present, asked]) => `${setting} is ${present ?? 'not set'}, not ${asked ?? ''}`);
  throw new Error(
    `${options.configFile} already exists with different settings (${words.join('; ')}); use --force to overwrite it`,
  );
}

/** What is still missing, and the command that comes next. `giveToken`: how to add a token, if one is needed. */
async function conclude(
  config: AgentConfig,
  configFile: string,
  giveToken: string,
  terminal: Terminal,
): Promise<ExitCode> {
  const diagnosed = await diagnose(config, terminal.stop).catch((error: unknown) => {
    terminal.err(`could not run slotkeeper doctor: ${describeError(error)}`);
    return [];
  });
  const skipped: SkippedCheck[] = [];
  const hook = await patroniHookFindings(config, configFile, terminal.stop, (check) => void skipped.push(check));
  const findings = [...diagnosed, ...hook];
  const isOwn = ({ member }: { readonly member: string | null }): boolean => member === config.name;
  const runs = findings.some((one) => isOwn(one) && one.subject === 'agent' && one.state === 'ok');
  // It is expected that no agent runs yet. On the primary this is also why nobody leads.
  const isPrimary = findings.some((one) => isOwn(one) && one.subject === 'server' && one.found.endsWith('primary'));
  const isExpected = (one: Finding): boolean =>
    !runs &&
    ((isOwn(one) && one.subject === 'agent') ||
      ['failover', 'keys'].includes(one.subject) ||
      (isPrimary && one.subject === 'leader'));
  const { consul } = config;
  const needsToken =
    consul.token === null && consul.tokenFile === null && (await isWriteDenied(consul, config, terminal.stop));
  // These findings advise changes to a token that does not exist.
  const isAboutToken = ({ subject }: Finding): boolean =>
    needsToken && ['Consul token', 'Consul session'].includes(subject);
  const open = findings.filter((one) => one.state !== 'ok' && !isExpected(one) && !isAboutToken(one));
  if (open.length > 0) {
    terminal.out('\nResult of slotkeeper doctor:');
    for (const line of findingLines(open, config.scope, config.name, terminal)) terminal.out(line);
  }
  for (const line of skippedLines(skipped)) terminal.out(line);
  if (needsToken) {
    terminal.out(`\nThe agent cannot work yet: ${configFile} has no Consul token.`);
    for (const line of [...tokenInstructions(config), giveToken]) terminal.out(line);
  } else
    terminal.out(`\nNext: ${runs ? shell`slotkeeper slots -c ${configFile}`.text : startCommand(config, configFile)}`);
  return exitCodes.ok;
}

const unitFolders = ['/etc/systemd/system', '/usr/lib/systemd/system', '/lib/systemd/system'];

function startCommand({ postgresql }: AgentConfig, configFile: string): string {
  const hasUnit = unitFolders.some((folder) => existsSync(`${folder}/slotkeeper.service`));
  if (hasUnit && configFile === defaultConfigFile) return 'systemctl enable --now slotkeeper';
  const isRoot = process.geteuid?.() === 0;
  const user = postgresql.address.host.startsWith('/') && isRoot ? `runuser -u postgres -- ` : '';
  return `${user}${shell`slotkeeper agent ${configFile}`.text}`;
}

/** What was found on this host, for a person to compare with what he knows. */
export function summaryLines(found: Found): readonly string[] {
  const { says, socketFolder } = found.server;
  const { upstream, standbys, manager } = says;
  const through = (slot: string | null): string => (slot === null ? 'without a slot' : `through the slot ${slot}`);
  const place = socketFolder === null ? `port ${says.port}` : `${socketFolder}, port ${says.port}`;
  const scope = knownScope(found);
  const leader = scope === null ? null : leaderName(found.clusters.get(scope) ?? noCluster);
  return [
    `PostgreSQL ${versionText(says.versionNum)}, a ${says.role}, at ${place}`,
    `  data:          ${says.dataDir}`,
    ...(says.configFile.startsWith(`${says.dataDir}/`) ? [] : [`  configuration: ${says.configFile}`]),
    ...(upstream === null ? [] : [`  streams from ${upstream.host}:${upstream.port} ${through(upstream.slot)}`]),
    ...standbys.map(({ name, address, slot }) => {
      const host = address ?? 'this host';
      return `  ${isGiven(name) ? `${name} (${host})` : host} streams from it ${through(slot)}`;
    }),
    ...(manager === null ? [] : [managerWords[manager]]),
    ...(scope === null ? [] : [`Found the cluster in Consul: ${scope}${leader === null ? '' : `, leader ${leader}`}`]),
  ];
}

/** Whether somebody has named that standby. Otherwise the name is that of the program, or the default of Debian's packages. */
function isGiven(name: string): boolean {
  return name !== 'walreceiver' && !/^\d+\//.test(name);
}
