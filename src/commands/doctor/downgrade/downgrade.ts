import { describeError } from '../../../base/errors.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import { decodeDynamicConfig } from '../../../config/dynamic.ts';
import { readSources } from '../../../config/source.ts';
import { createConsulClient } from '../../../consul/client.ts';
import { decodeKeys } from '../../../consul/codec.ts';
import { scopeKeys } from '../../../consul/keys.ts';
import type { ConsulPort } from '../../../consul/port.ts';
import { agentConfig, type AgentFileOptions } from '../../agent.ts';
import { type ExitCode, exitCodes } from '../../exit-code.ts';
import { UsageError } from '../../failure.ts';
import { toJson } from '../../terminal/json.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import type { Finding } from '../checkup.ts';
import { findingLines, withCommand } from '../doctor.ts';
import { releases } from './recorded.ts';
import type { Release } from './release.ts';
import { sessionFindings } from './session.ts';
import { clusterSettingFindings, filePlaceFindings, fileSettingFindings } from './settings.ts';
import { fileFindings, keyFindings, stateFindings } from './stored.ts';

/**
 * `slotkeeper doctor --downgrade-to`: what an earlier release would refuse, ignore or misread, in Consul and on this host. It changes
 * nothing, except that it tries a Consul session. Exits with 1 if anything must be changed first, or could not be checked.
 */
export async function checkDowngrade(
  options: AgentFileOptions & { readonly json: boolean; readonly target: string },
  terminal: Terminal,
): Promise<ExitCode> {
  const { configFile, ha, target } = options;
  const release = releases.find(({ version }) => version === target);
  if (release === undefined)
    throw new UsageError(`--downgrade-to must be one of ${releases.map(({ version }) => version).join(', ')}`);
  const config = await agentConfig(options, terminal);
  const { name: member, scope } = config;
  const { env } = terminal;
  const sources = await readSources(configFile);
  const unchecked = (error: unknown): readonly Finding[] => [
    {
      member,
      subject: 'stored files',
      state: 'error',
      found: `not checked: ${describeError(error)}`,
      fix: "run this as the agent's user",
    },
  ];
  const consul = createConsulClient({ ...config.consul, requestTimeoutMs: 10_000 });
  const inConsul = async (): Promise<readonly Finding[]> => [
    ...(await clusterFindings(release, config, consul, terminal.stop)),
    ...(await sessionFindings(release, config, consul, terminal.stop)),
  ];
  const findings = [
    ...(await inConsul().finally(() => consul.close())),
    ...filePlaceFindings(release, member, configFile, env),
    ...fileSettingFindings(release, {
      member,
      env,
      sources: 'problems' in sources ? [] : sources,
      given: ha === null ? [] : [['--ha', ['ha'], ha]],
    }),
    ...(await fileFindings(release, config).catch(unchecked)),
  ];
  const isReady = findings.every(({ state }) => state !== 'error');
  if (options.json) terminal.out(toJson({ scope, target, ready: isReady, findings: findings.map(withCommand) }));
  else {
    for (const line of findingLines(findings, scope, member, terminal)) terminal.out(line);
    terminal.out(
      isReady
        ? `${member} can be downgraded to ${target}. Run this check on every member, and then the doctor of ${target} itself.`
        : `Correct the errors before you downgrade to ${target}.`,
    );
  }
  return isReady ? exitCodes.ok : exitCodes.failure;
}

async function clusterFindings(
  release: Release,
  config: AgentConfig,
  consul: Pick<ConsulPort, 'readPrefix'>,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { namespace, scope, ha } = config;
  const names = scopeKeys(namespace, scope, ha === 'beside' ? 'beside_patroni' : 'own');
  const read = await consul.readPrefix(names.prefix, { index: 0, waitMs: 0, signal });
  // Consul answers the same to a token that may not read them.
  if (read.entries.length === 0) {
    const found = `not checked: there are no keys below ${names.prefix}`;
    return [{ member: null, subject: 'Consul keys', state: 'error', found, fix: 'check the scope and the token' }];
  }
  const { keys } = decodeKeys(names, read, (raw) => decodeDynamicConfig(raw, ha));
  const mode = ha === 'manage' ? 'manage' : 'observe';
  return [
    ...(keys.configText === null ? [] : clusterSettingFindings(release, mode, keys.configText)),
    ...keyFindings(release, names, read.entries),
    ...stateFindings(release, scope, keys),
  ];
}
