import type { Plan } from '../../agent/plan/plan.ts';
import { printable } from '../../base/printable.ts';
import { hidden, redactSettings } from '../../base/redact.ts';
import type { Action } from '../../domain/action.ts';
import { describeVerdict, saidSlot } from '../../domain/check.ts';
import { parseConfigDocument } from '../../domain/config-document.ts';
import { withFixAsText } from '../../domain/hints/hint.ts';
import { formatLsn } from '../../domain/lsn.ts';
import { saidHold } from '../../turn/intent.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { diagnoseFrom, findingLines } from '../doctor/doctor.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { toJson } from '../terminal/json.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';

/** `slotkeeper plan`: one look at everything, and what the agent would do now. Nothing is changed. */
export async function plan(
  options: AgentFileOptions & { readonly json: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const config = await agentConfig(options, terminal);
  const { dryTurn } = await import('../dry-turn.ts');
  const turn = await dryTurn(config, programVersion(), 'assumed', terminal.stop);
  const findings = await diagnoseFrom(turn, config, terminal.stop);
  const wrong = findings.filter(({ state }) => state !== 'ok');
  const lines = options.json
    ? [toJson({ ...forMachines(turn.plan), findings: wrong.map(withFixAsText) })]
    : [
        ...planLines(turn.plan),
        ...(wrong.length === 0 ? [] : ['Problems:', ...findingLines(wrong, config.scope, config.name, terminal)]),
      ];
  for (const line of lines) terminal.out(line);
  return exitCodes.ok;
}

function forMachines({ holds, member, ...rest }: Plan): object {
  return {
    ...rest,
    actions: rest.actions.map(withoutSecrets),
    problems: rest.problems.map(withFixAsText),
    lookAgainMs: rest.lookAgain.afterMs,
    holds: holds.map(saidHold),
    member: { ...member, slots: new Map([...member.slots].map(([name, found]) => [name, saidSlot(found)])) },
  };
}

/** The action with the settings in it as they may be shown. */
function withoutSecrets(action: Action): object {
  if ('plan' in action) return { ...action, plan: redactSettings(action.plan) };
  if (action.kind === 'save_config' || action.kind === 'publish_config')
    return { ...action, text: configWithoutSecrets(action.text) };
  if (action.kind === 'clone' && action.config !== undefined)
    return { ...action, config: configWithoutSecrets(action.config) };
  if (action.kind !== 'write_back') return action;
  const values = action.values.map((it) =>
    it.name === 'config' ? { ...it, value: configWithoutSecrets(it.value) } : it,
  );
  return { ...action, values };
}

function configWithoutSecrets(text: string): string {
  const document = parseConfigDocument(text);
  return document === null ? hidden : JSON.stringify(redactSettings(document));
}

export function planLines({ actions, holds, member }: Plan): readonly string[] {
  return [
    ...section('Would do now:', actions.map(describeAction), 'nothing'),
    ...section(
      'Would not do now:',
      holds.map(saidHold).map(({ subject, why }) => `${subject}: ${why}`),
      'nothing is postponed',
    ),
    ...section('Slots on this member:', [...member.slots.values()].map(describeVerdict), 'none'),
  ];
}

function section(title: string, lines: readonly string[], none: string): readonly string[] {
  return [title, ...(lines.length === 0 ? [none] : lines).map((line) => `  ${printable(line)}`)];
}

/** An action's name and what distinguishes it from others of its kind; the contents of keys are left out. */
function describeAction(action: Action): string {
  const words = action.kind.replaceAll('_', ' ');
  const details = Object.entries(withoutSecrets(action)).flatMap(([name, value]: [string, unknown]) => {
    if (name === 'kind') return [];
    if (typeof value === 'bigint') return [`${name} ${formatLsn(value)}`];
    return typeof value === 'string' || typeof value === 'boolean' ? [`${name} ${value}`] : [];
  });
  const slots = action.kind === 'copy_slots' ? action.request.slots.map(({ name }) => name) : [];
  return [words, ...details, ...(slots.length === 0 ? [] : [`slots ${slots.join(', ')}`])].join(', ');
}
