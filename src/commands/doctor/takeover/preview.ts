import process from 'node:process';
import type { Turn } from '../../../agent/plan/plan.ts';
import { describeError } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import { redact } from '../../../base/redact.ts';
import { effectiveCommands } from '../../../cluster/commands.ts';
import { type AgentConfig, loadAgentConfig } from '../../../config/agent.ts';
import { valueAt } from '../../../config/field.ts';
import { createConsulClient } from '../../../consul/client.ts';
import { parseConfigDocument } from '../../../domain/config-document.ts';
import type { DynamicConfig } from '../../../domain/config.ts';
import { step } from '../../../domain/hints/steps.ts';
import type { Problem } from '../../../domain/problem.ts';
import type { CallbackCommands } from '../../../domain/server-commands.ts';
import { clusterPostgresOf } from '../../../manage/plan/cluster-postgres.ts';
import { hasDefault, wantedServerPlan } from '../../../manage/plan/server-plan.ts';
import { workOn } from '../../../manage/postgres/conf/work-on.ts';
import { type ConfPreview, previewConf } from '../../../manage/postgres/data/conf-preview.ts';
import { excludedBecause } from '../../../slots/view/exclusion.ts';
import { needsFeedback } from '../../../slots/view/feedback.ts';
import { configOf, freshLook } from '../../../turn/select.ts';
import type { View } from '../../../turn/view.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { programVersion } from '../../version.ts';
import { patroniKeys } from '../beside-patroni.ts';
import type { Finding } from '../checkup.ts';
import { difference, type Difference } from './difference.ts';
import { hookFindings } from './hook.ts';
import { serverDifferences } from './server-differences.ts';
import { serviceDifferences } from './service-differences.ts';

export interface Takeover {
  /** Null = they could not all be determined; a finding says why. */
  readonly differences: readonly Difference[] | null;
  /** Warnings only, because they do not affect the cluster before the takeover. */
  readonly findings: readonly Finding[];
}

/**
 * What `ha: manage` would change on this member; null = neither Patroni manages it, nor is its agent about to change from
 * `observe`. `config`: as read from `file`. `turn`: made with `config`.
 */
export async function previewTakeover(
  file: string,
  config: AgentConfig,
  turn: Turn,
  { env, stop }: Pick<Terminal, 'env' | 'stop'>,
): Promise<Takeover | null> {
  const keys = await patroniKeys(config, stop);
  const isObserved = turn.view.consul.keys?.members.get(config.name)?.value?.extras?.observes === true;
  if (keys === null)
    return isObserved && config.ha === 'manage' ? tried(config, previewOfObserved(config, turn, stop), stop) : null;
  if (keys.members.get(config.name)?.value?.extras != null) return null;
  const loaded = await loadAgentConfig(file, env, [['--ha', ['ha'], 'manage']]);
  if ('problems' in loaded)
    return { differences: null, findings: loaded.problems.map((problem) => obstacle(config.name, problem)) };
  return tried(config, previewWith(loaded.config, config.ha === 'manage', stop), stop);
}

function tried({ name }: AgentConfig, preview: Promise<Takeover>, stop: AbortSignal): Promise<Takeover> {
  return preview.catch((error: unknown) => {
    stop.throwIfAborted();
    const what = `the changes cannot be previewed: ${redact(describeError(error))}`;
    const isPrivileged = process.geteuid?.() === 0;
    const fix = `run \`slotkeeper doctor\` again${isPrivileged ? '' : " as the server's user or as root,"} while the server is running`;
    return { differences: null, findings: [obstacle(name, { what, fix })] };
  });
}

/** Only the server's configuration changes. */
async function previewOfObserved(config: AgentConfig, turn: Turn, signal: AbortSignal): Promise<Takeover> {
  const cluster = configOf(turn.view);
  if (cluster === null) throw new Error('the cluster configuration is not known');
  const conf = await confAfter(config, turn, cluster, signal);
  if (conf === null) return { differences: null, findings: [] };
  const findings = defaultFindings(config.name, conf.settings, cluster.lead.postgresql.parameters);
  return { differences: serverDifferences(conf), findings: [...findings, ...refusals(config.name, conf)] };
}

/** Null = the agent does not manage a server. */
async function confAfter(
  config: AgentConfig,
  turn: Turn,
  cluster: DynamicConfig,
  signal: AbortSignal,
): Promise<ConfPreview | null> {
  const server = (await import('../../../agent/ports.ts')).managedServerSettings(config);
  if (server === null) return null;
  if (freshLook(turn.view.local) === null) throw new Error('PostgreSQL does not answer');
  return previewConf(await workOn(server), wantedServerPlan(turn.view, cluster), alteredIn(turn), signal);
}

function refusals(member: string, { refused }: ConfPreview): readonly Finding[] {
  return refused.map((name) =>
    obstacle(member, { what: `PostgreSQL would not accept ${name}`, fix: 'correct it in postgresql.parameters' }),
  );
}

/** `isDiagnosed`: the other findings were made with this configuration, and include its problems. */
async function previewWith(config: AgentConfig, isDiagnosed: boolean, signal: AbortSignal): Promise<Takeover> {
  const { dryServices, dryTurn } = await import('../../dry-turn.ts');
  const { agentSettings } = await import('../../../agent/ports.ts');
  const turn = await dryTurn(config, programVersion(), 'assumed', signal);
  const problems = isDiagnosed ? [] : turn.plan.problems.filter(({ code }) => /^config_|^server_start$/.test(code));
  const findings = problems.map((problem) => obstacle(config.name, problem));
  const cluster = configOf(turn.view);
  const conf = cluster === null ? null : await confAfter(config, turn, cluster, signal);
  if (cluster === null || conf === null) return { differences: null, findings };

  const commands = effectiveCommands(turn.view.self.managed?.commands ?? {}, cluster.lead);
  const agent = agentSettings(config, programVersion());
  const ids = [agent.service.id, agent.service.monitoring?.id];
  const consul = createConsulClient({ ...config.consul, requestTimeoutMs: 5_000 });
  const services = await consul.localServices(signal).finally(() => consul.close());
  return {
    differences: [
      ...serverDifferences(conf),
      ...callbackDifferences(commands.callbacks),
      ...serviceDifferences(
        services.filter(({ id }) => ids.includes(id)),
        await dryServices(turn, agent, signal),
      ),
      ...(agent.sessionNode == null
        ? []
        : [difference('node', agent.sessionNode.name, null, 'registered for sessions')]),
      ...switchDifferences(turn.view, cluster),
      ...config.unused.map((name) => difference('configuration', name, 'set', 'ignored')),
    ],
    findings: [...hookFindings(config.name, commands.prePromote), ...findings, ...refusals(config.name, conf)],
  };
}

/** The settings that the agent would make with ALTER SYSTEM. */
function alteredIn({ view, plan }: Turn): ReadonlyMap<string, string> {
  const changes = plan.actions.flatMap((action) => (action.kind === 'alter_settings' ? action.changes : []));
  const altered = new Map<string, string>(
    changes.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])),
  );
  // Patroni's leader does not publish which slots are logical, so the declared ones stand in for them.
  const isDeclared = [...(configOf(view)?.slots.values() ?? [])].some(({ type }) => type === 'logical');
  const willFollow = isDeclared && freshLook(view.local)?.role === 'standby' && excludedBecause(view) === null;
  return needsFeedback(view) || willFollow ? altered.set('hot_standby_feedback', 'on') : altered;
}

/** Patroni does not rewind by default, and reads `use_slots` only from the cluster configuration. */
function switchDifferences(view: View, cluster: DynamicConfig): readonly Difference[] {
  const { usePgRewind, useSlots } = clusterPostgresOf(view, cluster);
  const inCluster = valueAt(parseConfigDocument(view.configText), ['postgresql', 'use_pg_rewind']);
  const rewinds = view.self.managed?.usePgRewind ?? Boolean(inCluster);
  return [
    difference('configuration', 'postgresql.use_pg_rewind', String(rewinds), String(usePgRewind)),
    difference('configuration', 'postgresql.use_slots', String(cluster.lead.postgresql.useSlots), String(useSlots)),
  ].filter(({ from, to }) => from !== to);
}

/** The commands and their arguments stay the same. */
function callbackDifferences(callbacks: CallbackCommands): readonly Difference[] {
  const to = 'without CONSUL_*, and without variables named like passwords, tokens or secrets';
  return Object.entries(callbacks)
    .filter(([, command]) => command !== null)
    .map(([name]) => difference('script', `callbacks.${name}`, "Patroni's", to, 'environment'));
}

function obstacle(member: string, { what, fix }: Pick<Problem, 'what' | 'fix'>): Finding {
  return { member, subject: 'takeover', state: 'warning', found: what, fix };
}

/** The values of a hand-made server that defaults would replace. `configured`: the parameters of the cluster configuration. */
function defaultFindings(
  member: string,
  changes: ConfPreview['settings'],
  configured: Readonly<Record<string, string>>,
): readonly Finding[] {
  const lost = changes.flatMap(({ name, from, to }) =>
    // PostgreSQL keeps no WAL by default, so the default only adds to that.
    from === null || !hasDefault(name) || Object.hasOwn(configured, name) || (name === 'wal_keep_size' && from === '0')
      ? []
      : [{ name, from, to }],
  );
  if (lost.length === 0) return [];
  return [
    {
      member,
      subject: 'takeover',
      state: 'warning',
      found: `defaults would replace ${listed(lost.map(({ name, from, to }) => `${name} (${from} -> ${to})`))}`,
      fix: step.configureManaged(lost.map(({ name, from }) => [`postgresql.parameters.${name}`, from])),
    },
  ];
}
