import { candidatesFor, isTaggedOut } from '../../cluster/candidates.ts';
import { configIn, isPausedIn } from '../../cluster/config.ts';
import { currentStatus } from '../../cluster/members.ts';
import { tableSyncsAtRisk } from '../../cluster/table-syncs.ts';
import { leaderName, otherSiteOf, type ClusterKeys, type Member } from '../../domain/cluster.ts';
import { formatLsn, maxKnownLsn } from '../../domain/lsn.ts';
import { summarize } from '../status/cluster-summary.ts';
import { lagCell } from '../status/member-rows.ts';
import { slotRows } from '../slots/slot-rows.ts';
import { type Cell, left, right, type Table } from '../terminal/table.ts';
import type { Ask } from '../terminal/terminal.ts';

/** The answers from the options, or from a person. */
export interface HandoverAnswers {
  /** The present leader by name; null = any. */
  readonly leader: string | null;
  /** The next leader by name; null = the best candidate. */
  readonly candidate: string | null;
  /** The site of the next leader; null = any site. */
  readonly site: string | null;
  /** Null = now. */
  readonly scheduled: string | null;
}

/** Asks for what the options leave open. If they name a candidate or a site, nothing is asked. */
export async function askForHandover(
  action: 'switchover' | 'failover',
  { leader, candidate, site, scheduled }: HandoverAnswers,
  keys: ClusterKeys,
  ask: Ask,
): Promise<HandoverAnswers> {
  if (candidate !== null || site !== null) return { leader, candidate, site, scheduled };
  const answerTo = async (question: string): Promise<string | null> => {
    const answer = (await ask(question)).trim();
    return answer === '' ? null : answer;
  };
  // The table shows unready slots, and the leader waits for them.
  const ready = candidatesFor(keys, { kind: action, config: configIn(keys), acceptsUnreadySlots: true });
  const names = ready.length === 0 ? 'none is ready' : ready.join(', ');
  if (action === 'failover') return { leader, site, scheduled, candidate: await answerTo(`Candidate (${names}): `) };
  const isPaused = isPausedIn(keys);
  return {
    site,
    leader: leader ?? (await answerTo(`Leader [${leaderName(keys) ?? ''}]: `)),
    candidate: await answerTo(`Candidate (${names})${isPaused ? '' : ' [the best one]'}: `),
    // In a paused cluster nothing can be scheduled.
    scheduled: scheduled ?? (isPaused ? null : await answerTo('When, e.g. 2030-01-02T03:04 [now]: ')),
  };
}

/** The members whose tags allow them to take over, whether or not they are ready. */
function candidatesIn(keys: ClusterKeys, site: string | null): readonly string[] {
  const leader = leaderName(keys);
  const isCandidate = (name: string): boolean => {
    const member = keys.members.get(name)?.value ?? null;
    return (
      name !== leader && (member === null || !isTaggedOut(member.tags)) && (site === null || member?.site === site)
    );
  };
  return [...keys.members.keys()].filter(isCandidate).sort();
}

/** For each of them how far it is behind, and what would become of the slots. `site`: only for those there; null = for all. */
export function candidateTable(keys: ClusterKeys, site: string | null = null): Table {
  const all = slotRows(keys).filter(({ type }) => type !== 'physical');
  // What the leader has lost cannot be lost by a switchover.
  const gone = new Set(all.filter(({ verdict }) => verdict === 'lost').map(({ slot }) => slot));
  const rows = all.filter(({ slot }) => !gone.has(slot));
  const { members } = summarize('', keys, []);
  return {
    title: 'Candidates',
    columns: [left('Member'), left('State'), right('Lag in MB'), right('Slots ready'), left('Slots at risk')],
    rows: candidatesIn(keys, site).map((name): readonly Cell[] => {
      const summary = members.find((member) => member.name === name);
      const own = rows.filter(({ member }) => member === name);
      const lost = own.filter(({ verdict }) => verdict !== 'ready');
      const member = keys.members.get(name)?.value ?? null;
      const reasons = [
        ...lost.map(({ slot, reason }) => (reason === '' ? slot : `${slot} (${reason})`)),
        ...(member === null ? [] : tableSyncsAtRisk(keys, member)).map((slot) => `${slot} (a table is catching up)`),
      ];
      return [
        name,
        summary?.state ?? '',
        summary === undefined ? '' : lagCell(summary),
        `${own.length - lost.length} of ${own.length}`,
        reasons.length === 0 ? 'none' : { text: reasons.join(', '), colour: 'yellow' },
      ];
    }),
  };
}

/** The state of the site that a standby cluster follows, for a person who is about to promote that cluster. */
export function otherSiteText(keys: ClusterKeys, leader: string): string {
  if (otherSiteOf(currentStatus(keys)?.extras)?.isDemoted === true)
    return "The server at the other site's address is now a standby, as it is after demote-cluster.";
  const member = keys.members.get(leader)?.value ?? null;
  const isFed = member?.replicationState === 'streaming';
  return [
    ...(isFed ? [`${leader} still receives WAL. Demote or stop the other cluster first.`] : []),
    ...lastHeardOf(keys, member),
    'If the other site still runs, both will accept writes.',
  ].join(' ');
}

function lastHeardOf({ status }: ClusterKeys, leader: Member | null): readonly string[] {
  const { optime = 0n, extras = null } = status?.value ?? {};
  const remote = otherSiteOf(extras);
  if (remote === undefined || remote.atWallMs === 0) return [];
  const here = maxKnownLsn(optime, leader?.receiveLsn, leader?.replayLsn);
  const heardAt = new Date(remote.atWallMs).toISOString();
  return [
    `The other site last answered at ${heardAt}, when its WAL ended at ${formatLsn(remote.end)}.`,
    `This site has WAL up to ${formatLsn(here)}.`,
  ];
}
