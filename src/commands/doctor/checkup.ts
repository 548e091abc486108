import type { Turn } from '../../agent/plan/plan.ts';
import { inProse } from '../../base/command.ts';
import { type Concern, onlyNameOf } from '../../cluster/concern.ts';
import { clusterConfigOf, configIn } from '../../cluster/config.ts';
import { verdictConcerns } from '../../cluster/member-concerns.ts';
import { currentStatus, seesNoKeys } from '../../cluster/members.ts';
import { outlookOf } from '../../cluster/outlook.ts';
import { ownVerdictsIn } from '../../cluster/slot-table.ts';
import { mostInFirstFormat } from '../../cluster/status-format.ts';
import { stoppedServerHint } from '../../cluster/way-back.ts';
import type { RestConfig } from '../../config/sections/restapi.ts';
import { verdictsInWords } from '../../domain/check.ts';
import { type ClusterKeys, leaderName, noKeys } from '../../domain/cluster.ts';
import { folded } from '../../domain/folded.ts';
import { type Advice, hint, textOf } from '../../domain/hints/hint.ts';
import type { Site } from '../../domain/hints/site.ts';
import { step } from '../../domain/hints/steps.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import type { ServerLook, ServerTrouble } from '../../domain/server.ts';
import { notRead } from '../../domain/slot-key.ts';
import type { SlotVerdict } from '../../domain/slot.ts';
import { versionText } from '../../domain/version.ts';
import { accessOf, isOpenToAll } from '../../report/rest/access.ts';
import { describeGate } from '../../report/summaries/explain.ts';
import { hasRoom, roomProblem } from '../../slots/plan/budget.ts';
import { mayRestartFor } from '../../slots/view/method.ts';
import { freshLook } from '../../turn/select.ts';
import { modeOf, siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';
import { unmadeChecksIn } from './skipped.ts';

/** One prerequisite: its state, what was found, and how to correct it. */
export interface Finding {
  /** Null = the cluster as a whole. */
  readonly member: string | null;
  readonly subject: string;
  readonly state: 'ok' | Problem['severity'];
  /** The slot or other object, if a subject can have a finding for each. */
  readonly about?: string;
  readonly found: string;
  readonly fix: Advice | null;
  /** Present if only this optional procedure needs the fix. The state is then `ok`, and `warning` in JSON. */
  readonly needed_for?: 'rejoin';
}

export function findingOf(member: string | null, { code, subject: about, severity, what, fix }: Problem): Finding {
  return { member, subject: code, state: severity, found: what, fix, ...(about === undefined ? {} : { about }) };
}

function about(subject: string, state: Finding['state'], found: string, fix: Advice | null = null): Finding {
  return { member: null, subject, state, found, fix };
}

/** A concern of the assessment, without the fields that only other reports use. */
export function findingOfConcern(concern: Concern): Finding {
  const { member, subject, state, found, fix } = concern;
  const about = onlyNameOf(concern);
  return { member, subject, state, found, fix, ...(about === null ? {} : { about }) };
}

/** For a person: one finding for a problem that many slots have. */
export function foldedFindings(findings: readonly Finding[]): readonly Finding[] {
  const folds = folded(findings, ({ member, subject, state, about = null, found, fix }) => ({
    about,
    kind: [member, subject, state],
    text: found,
    fix,
  }));
  return folds.map(({ first, note }) => ({ ...first, found: first.found + note }));
}

/**
 * What is in order in the cluster as a whole, unless the assessment contradicts it. `ofPatroni`: Patroni's keys, if it manages the
 * cluster. `keys` are then those of the agents beside it.
 */
export function clusterFindings(keys: ClusterKeys, ofPatroni: ClusterKeys | null = null): readonly Finding[] {
  if (ofPatroni === null && seesNoKeys(keys)) return [];
  const leader = leaderName(keys);
  const ownLeader = leader === null ? [] : [about('leader', 'ok', leader)];
  return [
    ...(ofPatroni === null ? ownLeader : patroniLeaderFindings(keys, ofPatroni)),
    ...configFindings(keys),
    ...[...(keys.nearMisses?.keys() ?? [])].map((path) => about(`key ${path}`, 'warning', notRead.message)),
    ...formatFindings(keys),
    ...(ofPatroni !== null && currentStatus(keys) === null ? [] : [about('gate', 'ok', describeGate(keys))]),
  ];
}

/** Every agent reports a configuration that is wrong or was deleted. */
function configFindings(keys: ClusterKeys): readonly Finding[] {
  const { kind } = clusterConfigOf(keys);
  if (kind === 'absent') return [about('configuration', 'ok', 'not in Consul; the defaults apply')];
  if (keys.config?.isHarmless === true)
    return [
      about(
        'configuration',
        'warning',
        `it has keys without an effect: ${keys.config.problem ?? ''}`,
        hints.config_invalid,
      ),
    ];
  return kind === 'known' ? [about('configuration', 'ok', `read, version ${keys.config?.modifyIndex ?? 0}`)] : [];
}

function formatFindings(keys: ClusterKeys): readonly Finding[] {
  const extras = currentStatus(keys)?.extras;
  if (extras == null || extras.logical.size <= mostInFirstFormat || extras.isCompact === true) return [];
  if (configIn(keys)?.compactStatus === true) return [];
  const found = `it lists ${extras.logical.size} logical slots in format version 1; the setting compact_status saves the agents CPU time, once every command and script that reads it is from 0.3.0 or later`;
  return [about('status', 'ok', found)];
}

function patroniLeaderFindings(keys: ClusterKeys, ofPatroni: ClusterKeys): readonly Finding[] {
  const leader = leaderName(ofPatroni);
  if (leader === null) {
    const choice = outlookOf(keys).vacancy?.hint ?? hint`to choose a leader, ${step.patroniFailover(null, null)}`;
    const fix = hint`check Patroni's log on each member; ${choice}`;
    return [about('leader', 'error', 'Patroni has no leader', fix)];
  }
  const led = about('leader', 'ok', `${leader} (Patroni)`);
  // A cluster without any agent is only being previewed.
  if (keys.members.size === 0 || leaderName(keys) !== null) return [led];
  const agent = keys.members.get(leader);
  const state = agent?.session == null ? null : (agent.value?.state ?? 'unknown');
  if (state !== null && state !== 'running') {
    const found = `${leader} holds Patroni's leader lock, but its server is not running (${state})`;
    return [about('leader', 'error', found, `check the logs of Patroni and PostgreSQL on ${inProse(leader)}`)];
  }
  const found = "no slotkeeper agent publishes the primary's slots, so standbys cannot follow them";
  const fix = `${state === null ? 'start the agent' : "check the agent's log"} on ${inProse(leader)}`;
  return [led, about('status', 'error', found, fix)];
}

const troubleFixes: Readonly<Record<ServerTrouble, string | null>> = {
  not_running: 'check the log of the program that manages the server, and that of PostgreSQL',
  starting: 'wait until the server has started',
  stopping: 'wait until the server has stopped; a shutdown waits for logical consumers to confirm all changes',
  refused: 'correct postgresql.authentication in the configuration file, or pg_hba.conf on the server',
  timeout: 'check whether the server hangs, and whether postgresql.listen is correct',
  other: null,
};

/** The findings on this member: the prerequisites that are met, and all problems. */
export function localFindings({ view, plan }: Turn): readonly Finding[] {
  const member = view.self.name;
  const look = freshLook(view.local);
  const wrong = plan.problems.map((problem) => findingOf(member, problem));
  const codes = new Set(plan.problems.map(({ code }) => code));
  // A verdict that the keys only imply is no finding of this member, so the table fills in only without a leader.
  const { keys } = view.consul;
  const verdicts =
    keys !== null && leaderName(keys) === null ? ownVerdictsIn(keys, member, view.verdicts) : view.verdicts;
  const isUnchecked = look !== null && !look.privileges.checkFiles && mayRestartFor(view, look);
  const met = (look === null ? [] : prerequisites(look))
    .filter(({ unless }) => ![...codes].some((code) => unless.test(code)))
    .filter(({ subject }) => !isUnchecked || subject !== 'privileges')
    .map(({ subject, found, fix = null }): Finding => ({
      member,
      subject,
      state: fix === null ? 'ok' : 'warning',
      found,
      fix,
    }));
  return [
    ...agentFindings(view),
    ...sessionFindings(view),
    ...(look === null ? [unreachable({ view, plan })] : met),
    ...wrong,
    ...(isUnchecked ? [fileCheckFinding(siteOf(view), look.privileges.role)] : []),
    ...(look?.role === 'standby' && look.settings.conninfoHasPassword && modeOf(view) === 'observe'
      ? [passwordFinding(member)]
      : []),
    ...(look === null ? [] : [slotFinding(keys, member, verdicts, [...codes])]),
  ];
}

/** Whether strangers may change the cluster configuration over REST, and with it run commands here. */
export function restFinding(member: string, restapi: RestConfig): Finding {
  const finding = { member, subject: 'restapi' };
  if (!isOpenToAll(accessOf(restapi), restapi.listen.host))
    return { ...finding, state: 'ok', found: 'write access is restricted', fix: null };
  return {
    ...finding,
    state: 'error',
    found:
      'anyone who can reach its port can change the cluster configuration, and so run commands on the database hosts',
    fix: 'set restapi.authentication, allowlist or verify_client in the configuration file, or listen on 127.0.0.1',
  };
}

function fileCheckFinding({ member, database }: Site, role: string): Finding {
  return {
    member,
    subject: 'privileges',
    state: 'warning',
    found:
      "the agent's database role may not check the configuration files: a standby that is restarted to copy a slot stays down if they contain an error",
    fix: step.grantCheckFiles(role, database),
  };
}

function passwordFinding(member: string): Finding {
  return {
    member,
    subject: 'primary_conninfo',
    state: 'warning',
    found: 'it contains a password, which PostgreSQL logs whenever a reload changes the setting',
    fix: 'move the password to a file in .pgpass format that only the server can read, and name that file as passfile in primary_conninfo',
  };
}

interface Prerequisite {
  readonly subject: string;
  /** The codes of the problems that contradict this. */
  readonly unless: RegExp;
  readonly found: string;
  /** Present if it is only just met. */
  readonly fix?: Advice | null;
}

function prerequisites(look: ServerLook): readonly Prerequisite[] {
  const { settings, role, slots } = look;
  const common: readonly Prerequisite[] = [
    { subject: 'server', unless: /^server_too_old$/, found: `PostgreSQL ${versionText(look.versionNum)}, ${role}` },
    { subject: 'wal_level', unless: /^wal_level$/, found: walLevelOf(look) },
    {
      subject: 'max_replication_slots',
      unless: /^max_replication_slots/,
      found: `${slots.length} of ${settings.maxReplicationSlots} are used`,
      fix: hasRoom(look, 1) ? null : roomProblem(look).fix,
    },
    {
      subject: 'max_slot_wal_keep_size',
      unless: /^wal_retention$/,
      found: settings.maxSlotWalKeepBytes === null ? 'unlimited' : `${settings.maxSlotWalKeepBytes} bytes`,
    },
    {
      subject: 'output_plugin_libraries',
      unless: /^output_plugin_/,
      found: settings.outputPlugins?.join(', ') ?? 'no restriction is visible to this role',
    },
    { subject: 'privileges', unless: /^privilege_/, found: 'sufficient' },
  ];
  if (role === 'primary') return common;
  const unmade = unmadeChecksIn(look).map(({ subject }) => subject);
  const checked: readonly Prerequisite[] = [
    {
      subject: 'promotion',
      unless: /^(not_promotable|replay_stalled)$/,
      found: 'its limits, free space, recovery commands and folders allow it',
    },
    {
      subject: 'consumer logins',
      unless: /^consumer_not_admitted$/,
      found: 'pg_hba.conf admits them as on the primary',
    },
  ];
  return [
    ...common,
    ...checked.filter(({ subject }) => !unmade.includes(subject)),
    {
      subject: 'primary_slot_name',
      unless: /^primary_slot_name$/,
      found: settings.primarySlotName === '' ? 'none; not needed without logical slots' : settings.primarySlotName,
    },
    {
      subject: 'hot_standby_feedback',
      unless: /^hot_standby_feedback$/,
      found: settings.hotStandbyFeedback ? 'on' : 'off; slotkeeper enables it when slots need it',
    },
  ];
}

function walLevelOf(look: ServerLook): string {
  const { walLevel, effectiveWalLevel } = look.settings;
  if (walLevel === 'logical' || effectiveWalLevel === null) return walLevel;
  return `${walLevel} (effective level: ${effectiveWalLevel}; PostgreSQL raises it while logical slots exist)`;
}

function unreachable(turn: Turn): Finding {
  const { view } = turn;
  const { self, local } = view;
  const found = local.contact.kind === 'broken' ? local.contact.why : 'it has not been checked';
  const isOurs = local.trouble === 'not_running' && modeOf(view) === 'observe';
  const usual = local.trouble === null ? null : troubleFixes[local.trouble];
  const fix = isOurs ? startHint(turn) : usual;
  return { member: self.name, subject: 'server', state: 'error', found: `cannot query PostgreSQL: ${found}`, fix };
}

/** This host's own reading of the data and of the other servers replaces its key, which may be missing. */
function startHint({ view: { self, consul, local }, plan }: Turn): Advice {
  const keys = consul.keys ?? noKeys;
  const own = { createIndex: 0, modifyIndex: keys.index, session: 'assumed', value: plan.member, problem: null };
  const known = stoppedServerHint({ ...keys, members: new Map([...keys.members, [self.name, own]]) }, self.name);
  if (known !== null) return known;
  if (local.stoppedData?.role === null) return `there is no data in postgresql.data_dir; check that it is mounted`;
  return "its data directory cannot be read, so it is not known whether a start is safe; run doctor as the server's user";
}

function agentFindings({ self, consul }: View): readonly Finding[] {
  const key = consul.keys?.members.get(self.name) ?? null;
  const runs = (key?.session ?? null) !== null;
  const finding = { member: self.name, subject: 'agent', fix: null };
  const otherUrl = key?.value?.extras == null || key.value.connUrl === self.connUrl ? null : key.value.connUrl;
  if (runs && otherUrl !== null) {
    const found = `the agent of another server, ${otherUrl}, already uses this name, so this agent cannot start`;
    return [{ ...finding, state: 'error', found, fix: hints.member_name_taken }];
  }
  return runs
    ? [{ ...finding, state: 'ok', found: 'an agent runs under this name' }]
    : [
        {
          ...finding,
          state: 'warning',
          found: 'no agent runs under this name',
          fix: hint`${step.startAgent(self.name)}, or start the agent as this host usually does`,
        },
      ];
}

/** A TTL that had to be changed is a problem of its own, in the agent's words. */
function sessionFindings({ self, session }: View): readonly Finding[] {
  const finding = { member: self.name, subject: 'Consul session' };
  if (session.kind === 'none') {
    const fix =
      'if permission is denied, grant the token the rules that `slotkeeper policy agent` prints; if a check is named, correct consul.checks';
    return [{ ...finding, state: 'error', found: `cannot be created: ${session.why}`, fix }];
  }
  if (session.clampedFrom !== null) return [];
  return [{ ...finding, state: 'ok', found: `TTL ${session.ttlSeconds} s, as requested`, fix: null }];
}

export function slotFinding(
  keys: ClusterKeys | null,
  member: string,
  verdicts: readonly SlotVerdict[],
  problems: readonly string[],
): Finding {
  const [concern] = verdictConcerns(keys, member, verdicts, problems);
  if (concern !== undefined) return findingOfConcern(concern);
  return {
    member,
    subject: 'slots',
    state: 'ok',
    found: verdictsInWords(verdicts),
    fix: null,
  };
}

/** Findings that several members report in the same words are shown once, for the cluster. */
export function merged(findings: readonly Finding[]): readonly Finding[] {
  const sayers = new Map<string, Set<string | null>>();
  const keyOf = ({ subject, found, state, fix }: Finding): string => [subject, state, found, textOf(fix)].join('\n');
  for (const finding of findings) {
    if (finding.state === 'ok') continue;
    sayers.set(keyOf(finding), (sayers.get(keyOf(finding)) ?? new Set()).add(finding.member));
  }
  const common = new Map<string, Finding>();
  const single = findings.filter((finding) => {
    if ((sayers.get(keyOf(finding))?.size ?? 0) < 2) return true;
    common.set(keyOf(finding), { ...finding, member: null });
    return false;
  });
  return [...common.values(), ...single];
}
