import { existsSync } from 'node:fs';
import { shell } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { decodeAgentConfig, type AgentConfig } from '../../config/agent.ts';
import { agentConfig } from '../agent.ts';
import { defaultConfigFile } from '../arguments/default-file.ts';
import { diagnose, findingLines } from '../doctor/doctor.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { ConfigurationError, UsageError } from '../failure.ts';
import { answersFor, type InitOptions } from './answers.ts';
import { configFileText, settingsFor } from './config-file.ts';
import type { Finding } from '../doctor/checkup.ts';
import type { Found } from './found.ts';
import { clustersIn, consulClient, consulOf, hostName, ownAddresses } from './host.ts';
import { presentFile, refuseUnwritable, writeConfigFile } from './place.ts';
import { findServer } from './server.ts';
import { summaryLines } from './summary.ts';
import type { Terminal } from '../terminal/terminal.ts';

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
  if ((await presentFile(configFile)) !== null && !force && !(await isToBeReplaced(configFile, yes, terminal))) {
    const config = await agentConfig({ configFile, ha: null }, { env: {}, stop: terminal.stop });
    refuseOthers(config, options);
    terminal.out(`${configFile} already exists, and was not changed.`);
    return conclude(config, configFile, terminal);
  }
  await refuseUnwritable(configFile);
  const consul = consulOf(options, terminal.env);
  const client = consulClient(consul);
  try {
    const clusters = await clustersIn(client, 'service', terminal.stop);
    const addresses = await ownAddresses(client, consul, terminal.stop);
    const server = await findServer(options, terminal);
    const found: Found = { server, clusters, addresses, hostName: hostName() };
    for (const line of summaryLines(found)) terminal.out(printable(line));
    const { answers, notes } = await answersFor(found, consul, options, terminal);
    const text = configFileText(settingsFor(answers));
    const read = decodeAgentConfig(text, {});
    if ('problems' in read)
      throw new ConfigurationError('no file was written, because it would be invalid', read.problems);
    await writeConfigFile(configFile, text, server.account);
    terminal.out(`\nWrote ${configFile}.`);
    for (const note of notes) terminal.out(`  ! ${note}`);
    return await conclude(read.config, configFile, terminal);
  } finally {
    client.close();
  }
}

function isToBeReplaced(configFile: string, yes: boolean, { confirm }: Terminal): Promise<boolean> {
  if (yes || confirm === null) return Promise.resolve(false);
  return confirm(`${configFile} already exists. Overwrite it?`);
}

/** Throws if the file contradicts the options. */
function refuseOthers(config: AgentConfig, options: InitOptions): void {
  const { scope, name, ha, postgresql } = config;
  const wanted = options.connectAddress?.replace(/:\d+$/, '') ?? null;
  const said = [
    ['scope', scope, options.scope],
    ['name', name, options.name],
    ['ha', ha, options.ha],
    ['postgresql.connect_address', postgresql.connectAddress.host, wanted],
    ['consul.token_file', config.consul.tokenFile, options.tokenFile],
  ] as const;
  const others = said.filter(([, present, asked]) => asked !== null && asked !== present);
  if (others.length === 0) return;
  const words = others.map(([setting, present, asked]) => `${setting} is ${present ?? 'not set'}, not ${asked ?? ''}`);
  throw new Error(
    `${options.configFile} already exists with different settings (${words.join('; ')}); use --force to overwrite it`,
  );
}

/** What is still missing, and the command that comes next. */
async function conclude(config: AgentConfig, configFile: string, terminal: Terminal): Promise<ExitCode> {
  const findings = await diagnose(config, terminal.stop).catch((error: unknown) => {
    terminal.err(`could not run slotkeeper doctor: ${describeError(error)}`);
    return [];
  });
  const isOwn = ({ member }: { readonly member: string | null }): boolean => member === config.name;
  const runs = findings.some((one) => isOwn(one) && one.subject === 'agent' && one.state === 'ok');
  // It is expected that no agent runs yet. On the primary this is also why nobody leads.
  const isPrimary = findings.some((one) => isOwn(one) && one.subject === 'server' && one.found.endsWith('primary'));
  const isExpected = (one: Finding): boolean =>
    !runs && ((isOwn(one) && one.subject === 'agent') || (isPrimary && one.subject === 'leader'));
  const open = findings.filter((one) => one.state !== 'ok' && !isExpected(one));
  if (open.length > 0) {
    terminal.out('\nResult of slotkeeper doctor:');
    for (const line of findingLines(open, config.scope, config.name, terminal)) terminal.out(line);
  }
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
