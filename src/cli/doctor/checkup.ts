import { inProse, serverIdentifier, sql, typed } from '../../base/command.ts';
import { failsafeLeaderIn } from '../../cluster/failsafe-leader.ts';
import { currentStatus } from '../../cluster/members.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import { fixInRunbook } from '../../cluster/outlook-fixes.ts';
import type { RestConfig } from '../../config/sections/restapi.ts';
import { checkStateOf } from '../../domain/check.ts';
import { leaderName, type ClusterKeys, type GateReport } from '../../domain/cluster.ts';
import { formatLsn } from '../../domain/lsn.ts';
import type { Problem } from '../../domain/problem.ts';
import type { ServerLook, ServerTrouble } from '../../domain/server.ts';
import { slotNameFromMemberName, type SlotVerdict } from '../../domain/slot.ts';
import { versionText } from '../../domain/version.ts';
import type { Turn } from '../../plan/plan.ts';
import { accessOf, isOpenToAll } from '../../report/rest/access.ts';
import { describeGate } from '../../report/explain.ts';
import { freshLook } from '../../view/select.ts';
import { mayRestartFor } from '../../view/slots/method.ts';
import type { View } from '../../view/view.ts';

/** One prerequisite: its state, what was found, and how to correct it. */
export interface Finding {
  /** Null = the cluster as a whole. */
  readonly member: string | null;
  readonly subject: string;
  readonly state: 'ok' | Problem['severity'];
  readonly found: string;
  readonly fix: string | null;
}

export function findingOf(member: string | null, { code, severity, what, fix }: Problem): Finding {
  return { member, subject: code, state: severity, found: what, fix };
}

function about(subject: string, state: Finding['state'], found: string, fix: string | null = null): Finding {
  return { member: null, subject, state, found, fix };
}

/**
 * The checks of the cluster as a whole: its leader, its configuration, the gate, and lost changes. `ofPatroni`: Patroni's keys,
 * if it manages the cluster. `keys` are then those of the agents beside it.
 */
export function clusterFindings(keys: ClusterKeys, ofPatroni: ClusterKeys | null = null): readonly Finding[] {
  const status = currentStatus(keys);
  const toMendGate = gateFix(keys, status?.extras?.gate ?? null);
  return [
    ...(ofPatroni === null ? leaderFindings(keys) : patroniLeaderFindings(keys, ofPatroni)),
    // A wrong configuration is reported by every agent already.
    ...(keys.config === null
      ? [about('configuration', 'ok', 'not in Consul; the defaults apply')]
      : keys.config.value === null
        ? []
        : [about('configuration', 'ok', `read, version ${keys.config.modifyIndex}`)]),
    ...sameSlotNames([...keys.members.keys()]).map((names) =>
      about(
        'member names',
        'error',
        `${names.join(' and ')} have the same physical slot, ${slotNameFromMemberName(names[0] ?? '')}: only one of them can stream at a time`,
        'rename all but one of them; slot names ignore case, and treat hyphens and dots as underscores',
      ),
    ),
    ...(ofPatroni !== null && status === null
      ? []
      : [about('gate', toMendGate === null ? 'ok' : 'warning', describeGate(keys), toMendGate)]),
    ...[...(status?.extras?.lost ?? [])].map(([slot, { from, why }]) =>
      about(
        'lost slot',
        'error',
        `${slot}: changes from ${formatLsn(from)} on are lost to its consumer (${why})`,
        fixInRunbook('changes_lost'),
      ),
    ),
  ];
}

function leaderFindings(keys: ClusterKeys): readonly Finding[] {
  const leader = leaderName(keys);
  if (leader !== null) return [about('leader', 'ok', leader), ...statusFindings(keys, leader)];
  const cutOff = failsafeLeaderIn(keys)?.name;
  if (cutOff === undefined) return [about('leader', 'error', 'there is no leader', 'start the agent on the primary')];
  const found = `${cutOff} runs in failsafe mode, without the leader key`;
  return [about('leader', 'error', found, 'restore its connection to Consul')];
}

function patroniLeaderFindings(keys: ClusterKeys, ofPatroni: ClusterKeys): readonly Finding[] {
  const leader = leaderName(ofPatroni);
  if (leader === null) return [about('leader', 'error', 'Patroni has no leader', '`patronictl list`')];
  const led = about('leader', 'ok', `${leader} (Patroni)`);
  // A cluster without any agent is only being previewed.
  if (keys.members.size === 0) return [led];
  const publisher = leaderName(keys);
  if (publisher !== null) return [led, ...statusFindings(keys, publisher)];
  const found = "no slotkeeper agent publishes the primary's slots, so standbys cannot follow them";
  return [led, about('status', 'error', found, `start the agent on ${inProse(leader)}`)];
}

function statusFindings(keys: ClusterKeys, leader: string): readonly Finding[] {
  if (currentStatus(keys) !== null) return [];
  return [about('status', 'error', `${leader} has not published its slots`, `see the findings for ${leader} below`)];
}

/** Names of members that PostgreSQL cannot tell apart, because they result in the same slot name. */
function sameSlotNames(members: readonly string[]): readonly (readonly string[])[] {
  const bySlot = new Map<string, string[]>();
  for (const name of [...members].sort()) {
    const slot = slotNameFromMemberName(name);
    bySlot.set(slot, [...(bySlot.get(slot) ?? []), name]);
  }
  return [...bySlot.values()].filter(({ length }) => length > 1);
}

/**
 * What repairs the gate; null = it is complete, or none is configured. It is no fault if a cascaded standby is left
 * out: consumers never wait for it.
 */
function gateFix(keys: ClusterKeys, gate: GateReport | null): string | null {
  if (gate === null) return null;
  if (gate.enforcedBy === null) return 'upgrade to PostgreSQL 17, or load pg_failover_slots on every member';
  const cascades = new Set(
    [...keys.members]
      .filter(([, { value }]) => ![null, leaderName(keys)].includes(value?.extras?.upstream ?? null))
      .map(([name]) => memberSlotIn(keys, name)),
  );
  const isWhole = [...gate.leftOut.keys()].every((slot) => cascades.has(slot));
  return isWhole ? null : 'start the excluded standbys, or check why they lag';
}

const troubleFixes: Readonly<Record<ServerTrouble, string | null>> = {
  not_running: 'start the server',
  starting: 'wait until the server has started',
  stopping: null,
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
  const isUnchecked = look !== null && !look.privileges.checkFiles && mayRestartFor(view, look);
  const met = (look === null ? [] : prerequisites(look))
    .filter(({ unless }) => ![...codes].some((code) => unless.test(code)))
    .filter(({ subject }) => !isUnchecked || subject !== 'privileges')
    .map(({ subject, found }): Finding => ({ member, subject, state: 'ok', found, fix: null }));
  return [
    ...agentFindings(view),
    ...sessionFindings(view),
    ...(look === null ? [unreachable(view)] : met),
    ...wrong,
    ...(isUnchecked ? [fileCheckFinding(member, look.privileges.role)] : []),
    ...(look?.role === 'standby' && look.settings.conninfoHasPassword ? [passwordFinding(member)] : []),
    ...(look === null ? [] : [slotFinding(member, view.verdicts)]),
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

function fileCheckFinding(member: string, role: string): Finding {
  return {
    member,
    subject: 'privileges',
    state: 'warning',
    found:
      "the agent's database role may not check the configuration files: a standby that is restarted to copy a slot stays down if they contain an error",
    fix: `on the primary, in the database that the agent connects to: ${typed(sql`GRANT SELECT ON pg_file_settings, pg_hba_file_rules TO ${serverIdentifier(role)}; GRANT EXECUTE ON FUNCTION pg_show_all_file_settings(), pg_hba_file_rules() TO ${serverIdentifier(role)};`)}`,
  };
}

function passwordFinding(member: string): Finding {
  return {
    member,
    subject: 'primary_conninfo',
    state: 'warning',
    found: 'it contains a password, which PostgreSQL logs whenever a reload changes the setting',
    fix: 'move the password to a file in .pgpass format that only the server can read, and set passfile=<that file> in primary_conninfo',
  };
}

interface Prerequisite {
  readonly subject: string;
  /** The codes of the problems that contradict this. */
  readonly unless: RegExp;
  readonly found: string;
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
  return [
    ...common,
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

function unreachable({ self, local }: View): Finding {
  const found = local.contact.kind === 'broken' ? local.contact.why : 'it has not been checked';
  const fix = local.trouble === null ? null : troubleFixes[local.trouble];
  return { member: self.name, subject: 'server', state: 'error', found: `cannot query PostgreSQL: ${found}`, fix };
}

function agentFindings({ self, consul }: View): readonly Finding[] {
  const key = consul.keys?.members.get(self.name) ?? null;
  const runs = (key?.session ?? null) !== null;
  const finding = { member: self.name, subject: 'agent', fix: null };
  const otherUrl = key?.value?.extras == null || key.value.connUrl === self.connUrl ? null : key.value.connUrl;
  if (runs && otherUrl !== null) {
    const found = `the agent of another server, ${otherUrl}, already uses this name, so this agent cannot start`;
    return [{ ...finding, state: 'error', found, fix: 'give each member a unique name' }];
  }
  return runs
    ? [{ ...finding, state: 'ok', found: 'an agent runs under this name' }]
    : [
        {
          ...finding,
          state: 'warning',
          found: 'no agent runs under this name',
          fix: '`systemctl start slotkeeper`, or `slotkeeper agent <this file>`',
        },
      ];
}

/** A TTL that had to be changed is a problem of its own, in the agent's words. */
function sessionFindings({ self, session }: View): readonly Finding[] {
  const finding = { member: self.name, subject: 'Consul session' };
  if (session.kind === 'none') {
    const fix = 'grant the token the permissions in consul/policy.hcl, and check consul.checks';
    return [{ ...finding, state: 'error', found: `cannot be created: ${session.why}`, fix }];
  }
  if (session.clampedFrom !== null) return [];
  return [{ ...finding, state: 'ok', found: `TTL ${session.ttlSeconds} s, as requested`, fix: null }];
}

const slotStates = { passing: 'ok', warning: 'warning', critical: 'error' } as const;

export function slotFinding(member: string, verdicts: readonly SlotVerdict[]): Finding {
  const { status, output } = checkStateOf(verdicts);
  const fix = status === 'passing' ? null : '`slotkeeper slots`';
  return { member, subject: 'slots', state: slotStates[status], found: output.replaceAll('\n', '; '), fix };
}

/** Findings that several members report in the same words are shown once, for the cluster. */
export function merged(findings: readonly Finding[]): readonly Finding[] {
  const sayers = new Map<string, Set<string | null>>();
  const keyOf = ({ subject, found, state }: Finding): string => [subject, state, found].join('\n');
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
