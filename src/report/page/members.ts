import { type RestartAdvice, restartAdviceNow, sayRestart } from '../../agent/plan/restart-advice.ts';
import { sizeText } from '../../base/size.ts';
import { configIn } from '../../cluster/config.ts';
import { type ShownRole, shownRoleIn } from '../../cluster/members.ts';
import { isRebuilding } from '../../cluster/rebuilding-members.ts';
import { hidesStream, silentStandbysIn } from '../../cluster/silent-standbys.ts';
import { awayBecause } from '../../cluster/slot-table.ts';
import { type ClusterKeys, type Key, leaderName, type Member } from '../../domain/cluster.ts';
import { versionText } from '../../domain/version.ts';
import { rateSince, rateText } from './charts.ts';
import { time } from './figures.ts';
import { html, type Html, idOf } from './html.ts';
import { type Gone, type Sample, sampleOf, type Seen, type Shown } from './seen.ts';

/** Who streams from whom: the leader first, below each member those that stream from it. */
export interface Branch {
  readonly name: string;
  readonly below: readonly Branch[];
}

/** Members without a known upstream are at the top, and so are those that claim to stream from each other. */
export function branches(keys: ClusterKeys): readonly Branch[] {
  const leader = leaderName(keys);
  const names = [...keys.members.keys()].sort(
    (a, b) => Number(b === leader) - Number(a === leader) || (a < b ? -1 : 1),
  );
  const sent = new Set<string>();
  const from = (name: string): Branch => {
    sent.add(name);
    const below = names.filter((other) => !sent.has(other) && other !== leader && upstreamOf(keys, other) === name);
    return { name, below: below.filter((other) => !sent.has(other)).map(from) };
  };
  const top = names.filter((name) => name === leader || upstreamOf(keys, name) === null).map(from);
  return [...top, ...names.flatMap((name) => (sent.has(name) ? [] : [from(name)]))];
}

/** If a member does not publish its upstream, that is its tag `replicatefrom`, or else the leader. */
function upstreamOf(keys: ClusterKeys, name: string): string | null {
  const member = keys.members.get(name)?.value ?? null;
  if (member?.role === 'primary') return null;
  const upstream = member?.extras?.upstream ?? member?.tags.replicatefrom ?? leaderName(keys);
  return upstream !== null && upstream !== name && keys.members.has(upstream) ? upstream : null;
}

/** What is wrong with a member; null = nothing. `isGrave`: its server serves nobody, or is a second primary. */
function troubleOf(
  keys: ClusterKeys,
  name: string,
  { session, value }: Key<Member>,
): { readonly text: string; readonly isGrave: boolean } | null {
  const leader = leaderName(keys);
  if (isRebuilding({ session, value })) return null;
  const away = awayBecause({ session, value });
  if (away !== null) return { text: away, isGrave: session === null || value?.state !== 'starting' };
  if (value === null) return null;
  if (name !== leader && value.role === 'primary') return { text: 'is a primary, but not the leader', isGrave: true };
  const timeline = keys.members.get(leader ?? '')?.value?.timeline ?? null;
  if (timeline !== null && value.timeline !== null && value.timeline !== timeline)
    return { text: `on timeline ${value.timeline}, the leader on ${timeline}`, isGrave: false };
  if (silentStandbysIn(keys).has(name)) return { text: 'does not confirm WAL', isGrave: false };
  if (hidesStream(value)) return null;
  const isStill = value.role === 'replica' && value.replicationState !== 'streaming' && value.extras !== null;
  return isStill ? { text: value.replicationState ?? 'does not stream', isGrave: false } : null;
}

/** The cluster as a picture. */
export function membersSection({ seen, samples, gone }: Shown): Html {
  const { keys } = seen.consul;
  if (keys === null || keys.members.size === 0) return html`<p class="quiet">No members yet.</p>`;
  const remote = configIn(keys)?.lead.standbyCluster ?? null;
  const { lags } = sampleOf(keys, 0);
  const picture = { keys, samples, lags, self: seen.self.name, consul: seen.consul };
  const tree = html`<ul class="tree">
    ${branches(keys).map((branch) => branchItem(branch, picture))} ${gone.map(goneItem)}
  </ul>`;
  if (remote === null) return tree;
  return html`<p class="quiet">
      This is a standby cluster of ${remote.host ?? 'an unknown host'}:${remote.port ?? 5_432}.
    </p>
    ${tree}`;
}

interface Picture {
  readonly keys: ClusterKeys;
  readonly samples: readonly Sample[];
  /** The present lags, by member. */
  readonly lags: Sample['lags'];
  /** Whose page this is. */
  readonly self: string;
  readonly consul: Seen['consul'];
}

function branchItem({ name, below }: Branch, picture: Picture): Html {
  const stream = html`<ul aria-label="stream from ${name}">
    ${below.map((branch) => branchItem(branch, picture))}
  </ul>`;
  return html`<li>${memberCard(name, picture)}${below.length === 0 ? null : stream}</li>`;
}

function goneItem({ name, lastSeenWallMs }: Gone): Html {
  return html`<li>
    <article class="member bad" id="${idOf('member', name)}">
      <header><h3>${name}</h3></header>
      <p class="trouble">
        agent missing, last seen ${lastSeenWallMs === null ? 'at an unknown time' : time(lastSeenWallMs)}
      </p>
    </article>
  </li>`;
}

function memberCard(name: string, { keys, samples, lags, self, consul }: Picture): Html {
  const key = keys.members.get(name);
  const member = key?.value ?? null;
  const isLeader = name === leaderName(keys);
  const trouble = key === undefined ? null : troubleOf(keys, name, key);
  const state = trouble === null ? 'good' : trouble.isGrave ? 'bad' : 'poor';
  const isCurrent = consul.contact.kind === 'good';
  return html`<article
    class="member ${isLeader && isCurrent ? 'leads' : 'follows'} ${state}"
    id="${idOf('member', name)}"
  >
    <header>
      <h3>${name === self ? name : linkTo(name, member)}</h3>
      <span class="role">${isCurrent ? null : 'was '}${roleOf(keys, name)}</span>${siteOf(member)}
    </header>
    ${trouble === null ? null : html`<p class="trouble">${trouble.text}</p>`}
    ${isLeader ? rateLine(samples) : member?.role === 'primary' ? null : lagLine(lags.get(name) ?? null)}
    <p class="facts">${factsOf(member)}</p>
    ${key?.session == null ? null : restartLine(restartAdviceNow(consul, name))}
  </article>`;
}

/** Every agent has a page of its own. The leader's shows more, and commands for a server are on its own agent's page. */
export function linkTo(name: string, member: Member | null): Html | string {
  const url = member?.apiUrl ?? '';
  if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) return name;
  return html`<a href="${new URL(url).origin}/">${name}</a>`;
}

function roleOf(keys: ClusterKeys, name: string): string {
  return roleWords[shownRoleIn(keys, configIn(keys), name, keys.members.get(name))];
}

const roleWords: Readonly<Record<ShownRole, string>> = {
  primary: 'primary',
  former_primary: 'former primary',
  unknown: 'role unknown',
  leader: 'leader',
  standby_leader: 'standby leader',
  sync_standby: 'sync standby',
  quorum_standby: 'quorum standby',
  replica: 'standby',
};

function siteOf(member: Member | null): Html | null {
  return member === null || member.site === null ? null : html`<span class="site">${member.site}</span>`;
}

function factsOf(member: Member | null): string {
  const version = member?.extras?.serverVersionNum ?? null;
  return [
    member?.timeline == null ? null : `timeline ${member.timeline}`,
    version === null ? null : `PostgreSQL ${versionText(version)}`,
    member?.tags.nofailover === true ? 'nofailover' : null,
  ]
    .filter((fact) => fact !== null)
    .join(' · ');
}

function lagLine(lag: number | null): Html {
  return html`<p class="figure"><span>lag</span> <b>${lag === null ? 'unknown' : sizeText(lag)}</b></p>`;
}

function rateLine(samples: readonly Sample[]): Html {
  const [newest, before] = [samples.at(-1), samples.at(-2)];
  const rate = newest === undefined ? null : rateSince(newest, before ?? null);
  return html`<p class="figure"><span>writes</span> <b>${rate === null ? 'unknown' : rateText(rate)}</b></p>`;
}

function restartLine(advice: RestartAdvice): Html {
  return html`<p class="restart ${advice.may}"><span>restart</span> ${sayRestart(advice)}</p>`;
}
