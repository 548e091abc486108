import { inProse } from '../base/command.ts';
import { listed } from '../base/listed.ts';
import { checkStatusOf, verdictsInWords } from '../domain/check.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../domain/cluster.ts';
import { type Advice, hint } from '../domain/hints/hint.ts';
import { anySite } from '../domain/hints/site.ts';
import { step } from '../domain/hints/steps.ts';
import { hints } from '../domain/runbook/problems.ts';
import { isExcluded, slotNameFromMemberName, type SlotVerdict } from '../domain/slot.ts';
import { writeMinute } from '../domain/timestamp.ts';
import { type Concern, ofCluster, type Subject } from './concern.ts';
import { isPausedIn } from './config.ts';
import { abandonedLeader } from './failover-concerns.ts';
import { rankingIn } from './known-servers.ts';
import { promotesItself } from './members.ts';
import { slotFix } from './outlook-fixes.ts';
import { isBesidePatroni } from './patroni-election.ts';
import { runningPrimaryOf } from './ranking.ts';
import { isRebuilding } from './rebuilding-members.ts';
import { type MissingMember, missingMembersIn } from './roster.ts';
import { hidesStream, isSlotUnused, silentStandbysIn } from './silent-standbys.ts';
import { isStoppedFormerPrimary, repointHint, stoppedServerHint } from './way-back.ts';

/** What is wrong with the members, the missing ones first. */
export function memberConcerns(keys: ClusterKeys): readonly Concern[] {
  const members = [...keys.members].sort(([a], [b]) => (a < b ? -1 : 1));
  return [
    ...missingMembersIn(keys).map((member) => missingConcern(keys, member)),
    ...agentlessConcerns(keys),
    ...nameConcerns(keys),
    ...namesakeConcerns(keys),
    ...members.flatMap(([name, key]) => concernsOf(keys, name, key)),
  ];
}

function missingConcern(keys: ClusterKeys, { name, lastSeenWallMs }: MissingMember): Concern {
  const kept = runningPrimaryOf(rankingIn(keys).answer);
  const isRunningPrimary = kept?.name === name && kept.role === 'primary';
  const start = hint`${step.startAgent(name)}, or start the agent as that host usually does`;
  const seen = lastSeenWallMs === null ? 'at an unknown time' : writeMinute(lastSeenWallMs);
  return {
    member: name,
    subject: 'missing',
    state: 'error',
    found: `its agent is not in Consul; last seen ${seen}`,
    fix: isRunningPrimary ? start : hint`${start}; if the member was removed on purpose, ${step.forgetMember(name)}`,
    code: 'member_missing',
  };
}

/** Patroni chooses the successor without regard to slots, so each of its candidates needs an agent. */
function agentlessConcerns(keys: ClusterKeys): readonly Concern[] {
  const known = new Set([
    ...[...keys.members].flatMap(([name, { value }]) => [name, value?.connUrl ?? name]),
    ...missingMembersIn(keys).map(({ name }) => name),
  ]);
  return [...(keys.patroniCandidates ?? [])]
    .filter(([name, { connUrl }]) => !known.has(name) && !known.has(connUrl ?? name))
    .map(([member]) => ({
      member,
      subject: 'agent',
      state: 'warning',
      found: 'Patroni can promote it, but it has no slotkeeper agent, so its slots are not protected',
      fix: `start slotkeeper on ${inProse(member)}, or give it Patroni's tag nofailover`,
    }));
}

function nameConcerns({ members }: ClusterKeys): readonly Concern[] {
  const bySlot = Map.groupBy([...members.keys()].sort(), slotNameFromMemberName);
  return [...bySlot]
    .filter(([, names]) => names.length > 1)
    .map(([slot, names]) => {
      const found = `${listed(names)} have the same physical slot, ${slot}, so only one of them can stream at a time`;
      const fix = 'rename all but one of them; slot names ignore case, and treat hyphens and dots as underscores';
      return { ...ofCluster('member names', 'error', found, fix), names };
    });
}

/** The report of an agent that has got the member key since then stays until its session ends, and means nothing. */
function namesakeConcerns({ members, namesakes = [] }: ClusterKeys): readonly Concern[] {
  return namesakes
    .filter(({ name, session }) => (members.get(name)?.session ?? session) !== session)
    .map(({ name, address }) => {
      const where = address === null ? '' : `, for the server at ${address.host} port ${address.port},`;
      return {
        member: name,
        subject: 'name',
        state: 'error',
        found: `a second agent${where} runs under this name, and does not take part in the cluster`,
        fix: hints.member_name_taken,
        code: 'member_name_taken',
      };
    });
}

function concernsOf(keys: ClusterKeys, name: string, { session, value, problem }: Key<Member>): readonly Concern[] {
  const concerns: Concern[] = [];
  const add = (subject: Subject, state: Concern['state'], found: string, fix: Advice | null = null): void => {
    concerns.push({ member: name, subject, state, found, fix });
  };
  if (problem !== null || value === null) add('key', 'error', problem ?? 'the key cannot be read');
  if (value === null) return concerns;
  const { extras, state, slots } = value;
  if (extras === null) {
    const fix = 'start slotkeeper there; until then its slots are not kept';
    add('agent', 'warning', 'no slotkeeper agent: another tool wrote its key', fix);
  } else if (session === null) add('agent', 'error', 'its Consul session has ended', 'start the agent there');
  if (isRebuilding({ session, value }))
    add('server', 'warning', `its data is being rebuilt (${state})`, 'wait until it streams');
  else if (isPausedLeaderDown(keys, name, value)) concerns.push(stoppedLeaderConcern(name));
  else if (state !== 'running') {
    const found =
      state === 'stopping' ? 'PostgreSQL has not finished its shutdown' : `PostgreSQL is not running (${state})`;
    add('server', 'error', found, serverFix(keys, name, value));
  }
  const problems = extras?.problems ?? [];
  return [
    ...concerns,
    ...streamConcerns(keys, name, value),
    ...problems.map((code) => reportedConcern(name, code)),
    ...verdictConcerns(keys, name, [...slots.values()], problems).map((concern) => withPause(keys, concern)),
  ];
}

/** In a pause the agents neither replace nor drop a slot, so waiting does not help. */
function withPause(keys: ClusterKeys, concern: Concern): Concern {
  if (concern.fix !== null || !isPausedIn(keys)) return concern;
  return { ...concern, fix: hint`no copy is replaced in a pause; when the maintenance is over, ${step.resume(null)}` };
}

/** In a pause, a managing agent keeps the leader key although its server is stopped, and nothing starts or replaces that. */
function isPausedLeaderDown(keys: ClusterKeys, name: string, { state }: Member): boolean {
  return state === 'stopped' && name === leaderName(keys) && promotesItself(keys) && isPausedIn(keys);
}

function stoppedLeaderConcern(member: string): Concern {
  const found = 'PostgreSQL is not running (stopped), and is not started while the cluster is paused';
  const fix = hint`when the maintenance is over, ${step.resume(null)}`;
  return { member, subject: 'server', state: 'error', found, fix, isCritical: true };
}

/** Without a leader, the concern about that has the only steps, so that no two hints start different primaries. */
function serverFix(keys: ClusterKeys, name: string, { role, extras }: Member): Advice {
  const isManaged = extras !== null && extras.observes !== true;
  // A managed member without data has never started its server.
  const ownLog = isManaged && role === 'uninitialized' ? "the agent's log" : 'the PostgreSQL log';
  const check = `check ${isBesidePatroni(keys) ? "Patroni's log and the PostgreSQL log" : ownLog} on ${inProse(name)}`;
  if (isManaged || leaderName(keys) === null) return check;
  const wayBack = stoppedServerHint(keys, name);
  if (wayBack !== null) return hint`${check}; ${wayBack}`;
  const former = '; it is a former primary, so do not start it before you have run `slotkeeper doctor` there';
  return isStoppedFormerPrimary(keys, name) ? check + former : check;
}

export function reportedConcern(member: string, code: string): Concern {
  return { member, subject: code, state: 'error', found: code, fix: null, code, isReported: true };
}

function streamConcerns(keys: ClusterKeys, name: string, member: Member): readonly Concern[] {
  const own = ownStreamConcerns(keys, name, member);
  if (!silentStandbysIn(keys).has(name)) return own;
  // The leader sees only the silence. A member that knows that it has no stream also has the reason in its log.
  const cause = member.replicationState === 'streaming' ? undefined : own[0];
  const found = `it has stopped confirming WAL${cause === undefined ? '' : `; ${cause.found}`}`;
  const fix = cause?.fix ?? hints.standby_silent(anySite, name);
  return [{ member: name, subject: 'stream', state: 'warning', found, fix, code: 'standby_silent', isInOutlook: true }];
}

function ownStreamConcerns(keys: ClusterKeys, name: string, member: Member): readonly Concern[] {
  const { extras, role, state, tags, replicationState } = member;
  const concern = (found: string, fix: Advice): Concern => ({
    member: name,
    subject: 'stream',
    state: 'warning',
    found,
    fix,
  });
  if (state !== 'running' || role !== 'replica' || leaderName(keys) === null || tags.nostream || extras === null)
    return [];
  if (hidesStream(member)) return [];
  if (extras.isUnpolled === true)
    return [
      concern(
        'its agent cannot query the server, so its stream is unknown',
        `if this lasts, see the agent's log on ${inProse(name)}`,
      ),
    ];
  const repoint = repointHint(keys, name, extras.upstream);
  if (repoint !== null) {
    const former = extras.upstream === null ? 'a former primary' : `the former primary ${extras.upstream}`;
    return [concern(`it still follows ${former}`, repoint)];
  }
  if (extras.upstream === null) {
    const fix = 'check primary_conninfo there: it must name a member by the address in its member key';
    return [concern('it is not known to stream from any member', fix)];
  }
  if (replicationState === 'streaming') {
    const slot = extras.primarySlotName ?? '';
    const found = `its slot ${slot} on ${extras.upstream} is not in use, although it reports streaming`;
    return isSlotUnused(keys, member) ? [concern(found, 'check its WAL receiver, its storage and its network')] : [];
  }
  if (abandonedLeader(keys).length > 0) return [];
  const found = `it does not stream from ${extras.upstream}${replicationState === null ? '' : ` (${replicationState})`}`;
  return [concern(found, `the PostgreSQL log on ${inProse(name)} has the reason`)];
}

/** The concern about a member's slots; none if all are ready. `problems`: the codes that its agent reports. */
export function verdictConcerns(
  keys: ClusterKeys | null,
  member: string,
  verdicts: readonly SlotVerdict[],
  problems: readonly string[],
): readonly Concern[] {
  const unready = verdicts
    .filter((found) => found.verdict.kind !== 'ready' && !isExcluded(found))
    .flatMap(({ slot, verdict }) => (verdict.kind === 'ready' ? [] : [{ slot, reason: verdict.reason }]));
  if (unready.length === 0) return [];
  return [
    {
      member,
      subject: 'slots',
      state: checkStatusOf(verdicts) === 'critical' ? 'error' : 'warning',
      found: verdictsInWords(verdicts),
      fix: unready.reduce<Advice | null>(
        (fix, found) => fix ?? slotFix(keys, { ...found, on: member }, problems),
        null,
      ),
      names: unready.map(({ slot }) => slot),
    },
  ];
}
