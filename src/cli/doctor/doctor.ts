import { onlyCommandIn } from '../../base/advice.ts';
import { printable } from '../../base/printable.ts';
import type { AgentConfig } from '../../config/agent.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import type { Turn } from '../../plan/plan.ts';
import { setprivFile } from '../../postgres/control/server-program.ts';
import { entryOf, runbookAt } from '../../report/runbook.ts';
import { adviceLines } from '../terminal/advice-lines.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { patroniKeys } from './beside-patroni.ts';
import { bootUnitFinding, bootUnits } from './boot-units.ts';
import { clusterFindings, localFindings, merged, restFinding, type Finding } from './checkup.ts';
import { consulFindings } from './consul-checkup.ts';
import { exitCodes, type ExitCode } from '../exit-code.ts';
import { toJson } from '../terminal/json.ts';
import { memberFindings, reportedFindings } from './member-checkup.ts';
import { groupsFinding } from './server-groups.ts';
import { paint, type Colour, type Fitting } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { subscriptionFindings } from './subscription-checkup.ts';
import { takeoverLines } from './takeover/difference.ts';
import { previewTakeover } from './takeover/preview.ts';
import { upkeepFindings } from './upkeep-checkup.ts';
import { programVersion } from '../version.ts';

/**
 * `slotkeeper doctor`: every prerequisite of every member, with what was found and how to correct it. It changes
 * nothing, except that it creates a Consul session and destroys it. Exits with 1 if anything is an error.
 */
export async function doctor(
  options: AgentFileOptions & { readonly json: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const config = await agentConfig(options, terminal);
  const checked = await diagnose(config, terminal.stop);
  const takeover = await previewTakeover(options.configFile, config, terminal);
  const findings = [...checked, ...(takeover?.findings ?? [])];
  const { scope, name } = config;
  const explained = findings.filter(({ state, subject }) => state !== 'ok' && entryOf(subject) !== null);
  if (options.json) {
    const said = findings.map((finding) => ({
      ...finding,
      // Scripts run a fix that is a single command, and a shell would take backticks for a substitution.
      fix: onlyCommandIn(finding.fix ?? '') ?? finding.fix,
      advice: finding.fix,
      runbook: explained.includes(finding) ? `${runbookAt(config.restapi.apiUrl)}#${finding.subject}` : null,
    }));
    terminal.out(toJson({ scope, findings: said, takeover: takeover?.differences ?? null }));
  } else {
    for (const line of takeoverLines(name, takeover?.differences ?? null)) terminal.out(line);
    for (const line of findingLines(findings, scope, name, terminal)) terminal.out(line);
    if (explained[0] !== undefined) terminal.out(`For details: slotkeeper explain ${explained[0].subject}`);
  }
  return findings.some(({ state }) => state === 'error') ? exitCodes.failure : exitCodes.ok;
}

/** All findings of `doctor` on a member with this configuration. */
export async function diagnose(config: AgentConfig, signal: AbortSignal): Promise<readonly Finding[]> {
  const { dryTurn } = await import('../../dry-turn.ts');
  return diagnoseFrom(await dryTurn(config, programVersion(), 'tried', signal), config, signal);
}

/** The same, from a turn that has been made already. */
export async function diagnoseFrom(turn: Turn, config: AgentConfig, signal: AbortSignal): Promise<readonly Finding[]> {
  const units = config.managed === null ? [] : await bootUnits(config.postgresql.dataDir);
  const ofPatroni = config.ha === 'beside' ? await patroniKeys(config, signal) : null;
  const isRoot = process.geteuid?.() === 0;
  const groups = groupsFinding(config.name, { isRoot, isThere: setprivFile() !== null });
  return [
    restFinding(config.name, config.restapi),
    ...(groups === null ? [] : [groups]),
    ...units.map((unit) => bootUnitFinding(config.name, unit)),
    ...(await consulFindings(config, signal)),
    ...(await upkeepFindings(config, signal)),
    ...(await subscriptionFindings(turn.view, config, signal)),
    ...(await examine(turn, signal, memberAccess(config), ofPatroni)),
  ];
}

/** Only an agent that manages its server reads `ctl`; the others use the certificates of their own REST interface. */
function memberAccess({ managed, restapi: { tls } }: AgentConfig): RestAccess | undefined {
  return managed?.peers ?? (tls === null ? undefined : { ...tls, credentials: null, insecure: false });
}

/** All findings on the cluster, from one turn here and from the other members' reports. Never rejects. */
export async function examine(
  turn: Turn,
  signal: AbortSignal,
  rest?: RestAccess,
  ofPatroni: ClusterKeys | null = null,
): Promise<readonly Finding[]> {
  const { self, consul } = turn.view;
  if (consul.keys === null) return localFindings(turn);
  const here = localFindings(turn);
  const others = [...consul.keys.members].filter(([name]) => name !== self.name).sort(([a], [b]) => (a < b ? -1 : 1));
  const theirs = await Promise.all(others.map(([name, key]) => memberFindings(name, key, signal, rest)));
  const remembered = await rememberedFindings(turn, here, signal, rest);
  // A setting may be off for now, but not if the agent has failed to switch it on.
  const failing = new Set(remembered.map(({ subject }) => subject));
  const standing = here.filter(({ state, subject }) => state !== 'ok' || !failing.has(subject));
  return merged([...clusterFindings(consul.keys, ofPatroni), ...standing, ...remembered, ...theirs.flat()]);
}

/** One look shows only the present state. The running agent also knows what has failed, or has lasted too long. */
async function rememberedFindings(
  { view: { self, consul } }: Turn,
  here: readonly Finding[],
  signal: AbortSignal,
  rest?: RestAccess,
): Promise<readonly Finding[]> {
  const own = consul.keys?.members.get(self.name)?.value ?? null;
  const seen = new Set(here.flatMap(({ state, subject }) => (state === 'ok' ? [] : [subject])));
  const codes = (own?.extras?.problems ?? []).filter((code) => !seen.has(code));
  if (own === null) return [];
  const reported = await reportedFindings(self.name, own, codes, signal, rest);
  return reported.filter(({ subject }) => !seen.has(subject));
}

const marks: Readonly<Record<Finding['state'], { readonly text: string; readonly colour: Colour }>> = {
  ok: { text: 'ok     ', colour: 'green' },
  warning: { text: 'warning', colour: 'yellow' },
  error: { text: 'error  ', colour: 'red' },
};

/** Grouped by member, the findings on the cluster first; `here` is the member whose server was examined. */
export function findingLines(
  findings: readonly Finding[],
  scope: string,
  here: string,
  fitting: Fitting,
): readonly string[] {
  const members = [...new Set(findings.map(({ member }) => member))].sort((a, b) => rank(a, here) - rank(b, here));
  const count = (state: Finding['state']): string => {
    const number = findings.filter((finding) => finding.state === state).length;
    return `${number} ${state}${number === 1 ? '' : 's'}`;
  };
  return [
    ...members.flatMap((member) => [
      member === null ? `Cluster ${printable(scope)}` : `${printable(member)}${member === here ? ' (here)' : ''}`,
      ...findings.filter((finding) => finding.member === member).flatMap((finding) => linesOf(finding, fitting)),
    ]),
    `${count('error')}, ${count('warning')}`,
  ];
}

function rank(member: string | null, here: string): number {
  if (member === null) return 0;
  return member === here ? 1 : 2;
}

function linesOf({ subject, state, found, fix }: Finding, fitting: Fitting): readonly string[] {
  const { text, colour } = marks[state];
  return [
    `  ${paint(text, colour, fitting)} ${printable(`${subject}: ${found}`)}`,
    ...(fix === null ? [] : adviceLines('          fix: ', fix, { columns: null })),
  ];
}
