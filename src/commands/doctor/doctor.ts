import { headlineOf, healthWord } from '../../agent/plan/assessment-words.ts';
import { assessmentOfView } from '../../agent/plan/outlook.ts';
import type { Turn } from '../../agent/plan/plan.ts';
import { printable } from '../../base/printable.ts';
import { assess } from '../../cluster/assessment.ts';
import type { Concern } from '../../cluster/concern.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { bootstrapNote } from '../../config/patroni-file.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { onlyCommandOf, textOf, withFixAsText } from '../../domain/hints/hint.ts';
import type { ProblemCode } from '../../domain/problem.ts';
import { setprivFile } from '../../postgres/control/server-program.ts';
import { entryOf, runbookAt } from '../../report/manual/runbook.ts';
import { agentConfig, type AgentFileOptions } from '../agent.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { detailedConcerns } from '../status/detailed-concerns.ts';
import { adviceLines } from '../terminal/advice-lines.ts';
import { toJson } from '../terminal/json.ts';
import { type Colour, type Fitting, paint } from '../terminal/table.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { programVersion } from '../version.ts';
import { advanceFindings } from './advance-checkup.ts';
import { barrierFindings } from './barrier-checkup.ts';
import { patroniKeys } from './beside-patroni.ts';
import { bootUnitFinding, bootUnits } from './boot-units.ts';
import { clusterFindings, type Finding, localFindings, foldedFindings, merged, restFinding } from './checkup.ts';
import { consulFindings } from './consul-checkup.ts';
import { dataFindings } from './data-checkup.ts';
import { environmentFindings } from './environment-checkup.ts';
import { patroniGateFindings } from './gate-checkup.ts';
import { memberFindings } from './member-checkup.ts';
import { patroniHookFindings } from './patroni-hook.ts';
import { restartFindings } from './restart-checkup.ts';
import { groupsFinding } from './server-groups.ts';
import { ignoreSkipped, type Skip, type SkippedCheck, skippedIn, skippedLines } from './skipped.ts';
import { subscriptionFindings } from './subscription-checkup.ts';
import { takeoverLines } from './takeover/difference.ts';
import { previewTakeover } from './takeover/preview.ts';
import { streamFindings } from './takeover/streams.ts';
import { firstSlotFindings } from './template-checkup.ts';
import { upkeepFindings } from './upkeep-checkup.ts';

/**
 * `slotkeeper doctor`: the concerns of the assessment and every prerequisite, with what was found and how to correct it. It changes
 * nothing, except that it creates a Consul session and destroys it. Exits with 1 if anything is an error.
 */
export async function doctor(
  options: AgentFileOptions & { readonly json: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  const config = await agentConfig(options, terminal);
  const turn = await triedTurn(config, terminal.stop);
  const skipped: SkippedCheck[] = [...skippedIn(turn.view)];
  const skip: Skip = (check) => void skipped.push(check);
  const checked = await diagnoseFrom(turn, config, terminal.stop, skip);
  const hook = await patroniHookFindings(config, options.configFile, terminal.stop, skip);
  const assessment = assessmentOfView(turn.view);
  const { health } = assessment;
  const takeover = await previewTakeover(options.configFile, config, turn, terminal);
  const streams = streamFindings(turn.view, config.postgresql.replicationCredentials ?? config.postgresql.credentials);
  const findings = [...checked, ...hook, ...streams, ...(takeover?.findings ?? [])];
  const { scope, name } = config;
  const explained = findings.filter(({ state, subject }) => state !== 'ok' && entryOf(subject) !== null);
  if (options.json) {
    const said = findings.map((finding) => ({
      ...withCommand(finding),
      runbook: explained.includes(finding) ? `${runbookAt(config.restapi.apiUrl)}#${finding.subject}` : null,
    }));
    terminal.out(toJson({ scope, health, findings: said, skipped, takeover: takeover?.differences ?? null }));
  } else {
    for (const line of takeoverLines(name, takeover?.differences ?? null)) terminal.out(line);
    for (const line of skippedLines(skipped)) terminal.out(line);
    // Beside Patroni there is no cluster to assess before the first agent has started.
    const isAssessed = config.ha !== 'beside' || turn.view.consul.keys?.members.size !== 0;
    const worst = isAssessed && health !== 'ok' ? headlineOf(assessment).slice(0, 1) : [];
    for (const line of findingLines(findings, scope, name, terminal, worst)) terminal.out(line);
    if (isAssessed) terminal.out(`Health: ${healthWord({ health })}`);
    if (explained[0] !== undefined) terminal.out(`For details: slotkeeper explain ${explained[0].subject}`);
  }
  return findings.some(({ state }) => state === 'error') ? exitCodes.failure : exitCodes.ok;
}

/** For JSON. Scripts run a fix that is a single command, and a shell would take backticks for a substitution. */
export function withCommand(finding: Finding): Finding & { readonly advice: string | null } {
  const json = withFixAsText(finding);
  // To a script, `ok` means that nothing needs a fix.
  const state = finding.needed_for === undefined ? finding.state : 'warning';
  return { ...json, state, fix: onlyCommandOf(finding.fix) ?? json.fix, advice: json.fix };
}

/** All findings of `doctor` on a member with this configuration. */
export async function diagnose(config: AgentConfig, signal: AbortSignal): Promise<readonly Finding[]> {
  return diagnoseFrom(await triedTurn(config, signal), config, signal);
}

async function triedTurn(config: AgentConfig, signal: AbortSignal): Promise<Turn> {
  const { dryTurn } = await import('../dry-turn.ts');
  return dryTurn(config, programVersion(), 'tried', signal);
}

/** The same, from a turn that has been made already. */
export async function diagnoseFrom(
  turn: Turn,
  config: AgentConfig,
  signal: AbortSignal,
  skip: Skip = ignoreSkipped,
): Promise<readonly Finding[]> {
  const units = config.managed === null ? [] : await bootUnits(config.postgresql.dataDir);
  const ofPatroni = config.ha === 'beside' ? await patroniKeys(config, signal) : null;
  const isRoot = process.geteuid?.() === 0;
  const groups = groupsFinding(config.name, { isRoot, isThere: setprivFile() !== null });
  return [
    ...fileFindings(config),
    restFinding(config.name, config.restapi),
    ...(groups === null ? [] : [groups]),
    ...(await restartFindings(config)),
    ...(await dataFindings(turn.view, config.postgresql.dataDir)),
    ...(await environmentFindings(config)),
    ...(await barrierFindings(config.name, config.postgresql.dataDir)),
    ...units.map((unit) => bootUnitFinding(config.name, unit)),
    ...(await consulFindings(config, signal, skip)),
    ...(await upkeepFindings(config, signal, turn.view, skip)),
    ...(await subscriptionFindings(turn.view, config, signal)),
    ...(await examine(turn, signal, memberAccess(config), ofPatroni)),
  ];
}

/** The warnings that the agent logs about its file. */
function fileFindings({ name, notes }: AgentConfig): readonly Finding[] {
  return notes
    .filter((note) => note !== bootstrapNote)
    .map((found) => ({ member: name, subject: 'configuration file', state: 'warning', found, fix: null }));
}

/** Only an agent that manages its server reads `ctl`; the others use the certificates of their own REST interface. */
function memberAccess({ managed, restapi: { tls } }: AgentConfig): RestAccess | undefined {
  return managed?.peers ?? (tls === null ? undefined : { ...tls, credentials: null, insecure: false });
}

/** The assessment of the cluster, and the prerequisites from one turn here. Never rejects. */
export async function examine(
  turn: Turn,
  signal: AbortSignal,
  rest?: RestAccess,
  ofPatroni: ClusterKeys | null = null,
): Promise<readonly Finding[]> {
  const { self, consul } = turn.view;
  const { keys } = consul;
  if (keys === null) return localFindings(turn);
  const others = [...keys.members.keys()].filter((name) => name !== self.name).sort();
  const reported = keys.members.get(self.name)?.value?.extras?.problems ?? [];
  const checked = [
    ...clusterFindings(keys, ofPatroni),
    ...firstSlotFindings(turn.view),
    ...advanceFindings(keys),
    ...localFindings(turn).filter(({ subject }) => !(needsMemory.has(subject) && reported.includes(subject))),
    ...patroniGateFindings(turn.view),
    ...others.flatMap((name) => memberFindings(keys, name)),
  ];
  // What was just found here is newer and more exact. The running agent also knows what has failed, or has lasted too long.
  const found = troubledSubjects(checked);
  const isNew = (one: Subject): boolean => !found.has(subjectKey(one));
  const concerns = assessed(keys, self.name, ofPatroni).filter(isNew);
  const detailed = (await detailedConcerns(keys, concerns, rest, signal)).filter(isNew);
  const contradicted = troubledSubjects(detailed);
  return merged([...checked.filter((one) => !contradicted.has(subjectKey(one))), ...detailed]);
}

/** Only the running agent has the last valid configuration, so only it knows the consequences of these. */
const needsMemory: ReadonlySet<string> = new Set<ProblemCode>(['config_invalid', 'config_deleted']);

type Subject = Pick<Finding, 'member' | 'subject'>;

function subjectKey({ member, subject }: Subject): string {
  return JSON.stringify([member, subject]);
}

function troubledSubjects(findings: readonly Finding[]): ReadonlySet<string> {
  return new Set(findings.filter(({ state }) => state !== 'ok').map(subjectKey));
}

/** The concerns, except those that `localFindings` and `clusterFindings` word differently. */
function assessed(keys: ClusterKeys, here: string, ofPatroni: ClusterKeys | null): readonly Concern[] {
  // A Patroni cluster without any agent is only being previewed.
  if (ofPatroni !== null && keys.members.size === 0) return [];
  return assess(keys).concerns.filter(
    ({ member, subject }) =>
      !(member === here && subject === 'missing') && !(ofPatroni !== null && subject === 'leader'),
  );
}

const marks: Readonly<Record<Finding['state'], { readonly text: string; readonly colour: Colour }>> = {
  ok: { text: 'ok     ', colour: 'green' },
  warning: { text: 'warning', colour: 'yellow' },
  error: { text: 'error  ', colour: 'red' },
};

const optionalMark = { text: 'note   ', colour: 'green' } as const;

/** Grouped by member, the findings on the cluster first; `here` is the member whose server was examined. The summary begins with `worst`. */
export function findingLines(
  all: readonly Finding[],
  scope: string,
  here: string,
  fitting: Fitting,
  worst: readonly string[] = [],
): readonly string[] {
  const findings = foldedFindings(all);
  const optional = findings.filter((finding) => finding.needed_for === 'rejoin');
  const members = [...new Set(findings.map(({ member }) => member))].sort((a, b) => rank(a, here) - rank(b, here));
  const count = (state: Finding['state']): string => {
    const number = findings.filter((finding) => finding.state === state).length;
    return `${number} ${state}${number === 1 ? '' : 's'}`;
  };
  return [
    ...members.flatMap((member) => [
      member === null ? `Cluster ${printable(scope)}` : `${printable(member)}${member === here ? ' (here)' : ''}`,
      ...findings
        .filter((finding) => finding.member === member && !optional.includes(finding))
        .flatMap((finding) => linesOf(finding, fitting)),
    ]),
    ...(optional.length === 0 ? [] : ['Not needed to protect slots, only for slotkeeper rejoin']),
    ...optional.flatMap((finding) => linesOf({ ...finding, subject: finding.member ?? scope }, fitting, optionalMark)),
    ...worst.flatMap((line) => adviceLines('', line, fitting)),
    `${count('error')}, ${count('warning')}`,
  ];
}

function rank(member: string | null, here: string): number {
  if (member === null) return 0;
  return member === here ? 1 : 2;
}

function linesOf(
  { subject, state, found, fix }: Finding,
  fitting: Fitting,
  { text, colour } = marks[state],
): readonly string[] {
  return [
    `  ${paint(text, colour, fitting)} ${printable(`${subject}: ${found}`)}`,
    ...(fix === null ? [] : adviceLines('          fix: ', textOf(fix), { columns: null })),
  ];
}
