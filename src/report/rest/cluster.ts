import { roleIn } from '../../cluster/members.ts';
import { missingMembersIn } from '../../cluster/roster.ts';
import { replicationStateIn } from '../../cluster/silent-standbys.ts';
import { standbyLagIn } from '../../cluster/standby-lag.ts';
import { pendingRestartToJson } from '../../consul/codec/pending-restart.ts';
import { scheduledRestartToJson } from '../../consul/codec/restart.ts';
import { type ClusterKeys, leaderName } from '../../domain/cluster.ts';
import { formatLsn, type Lsn } from '../../domain/lsn.ts';
import { parseUrl } from '../../domain/url.ts';
import { configOf, isPaused } from '../../turn/select.ts';
import { type Answer, type AnswerContext, json, refusal } from '../http/answer.ts';
import { missingToJson } from '../summaries/missing-json.ts';
import { contactStatus } from './member-status.ts';

/** `/cluster`: all members by their keys, under Patroni's names, as old as `slotkeeper.consul` says. */
export function answerCluster({ turn: { view }, nowMs }: AnswerContext): Answer {
  const { keys, contact } = view.consul;
  if (keys === null) return nothingRead();
  const names = [...keys.members.keys()].sort();
  const config = configOf(view);
  const missing = missingMembersIn(keys).map(missingToJson);
  return json(200, {
    members: names.map((name) => {
      const key = keys.members.get(name);
      return memberToJson(keys, name, roleIn(keys, config, name, key));
    }),
    ...(isPaused(view) ? { pause: true } : {}),
    ...scheduledSwitchover(keys),
    scope: view.self.scope,
    slotkeeper: {
      consul: contactStatus(contact, nowMs),
      ...(missing.length === 0 ? {} : { missing_members: missing }),
    },
  });
}

/** `scheduled_switchover`, if an operator has scheduled one. */
export function scheduledSwitchover({ failover }: ClusterKeys): {
  readonly scheduled_switchover?: {
    readonly at: string;
    readonly from?: string;
    readonly to?: string;
    readonly site?: string;
  };
} {
  const { scheduledAt = null, leader = null, candidate = null, site } = failover?.value ?? {};
  if (scheduledAt === null) return {};
  const names = {
    ...(leader === null ? {} : { from: leader }),
    ...(candidate === null ? {} : { to: candidate }),
    ...(site === undefined ? {} : { site }),
  };
  return { scheduled_switchover: { at: scheduledAt, ...names } };
}

/**
 * Every member needs a timeline (0 = not known) and every standby a lag. Without them, check_patroni reports nothing about the
 * other members either.
 */
function memberToJson(keys: ClusterKeys, name: string, role: string): Readonly<Record<string, unknown>> {
  const lags = name === leaderName(keys) ? {} : lagsOf(keys, name);
  const key = keys.members.get(name);
  const member = key?.value ?? null;
  if (member === null) {
    const problem = key?.problem ?? 'the key cannot be read';
    return { name, role, state: 'unknown', problem, timeline: 0, ...lags };
  }
  return {
    name,
    role,
    // As in Patroni, a streaming standby shows that instead of `running`.
    state: (role === 'leader' ? null : replicationStateIn(keys, name)) ?? member.state,
    api_url: member.apiUrl,
    ...addressOf(member.connUrl),
    timeline: member.timeline ?? 0,
    ...(member.pendingRestart ? { pending_restart: true } : {}),
    ...(member.pendingRestartReason.size === 0
      ? {}
      : { pending_restart_reason: pendingRestartToJson(member.pendingRestartReason) }),
    ...(member.scheduledRestart === null ? {} : { scheduled_restart: scheduledRestartToJson(member.scheduledRestart) }),
    ...(member.site === null ? {} : { site: member.site }),
    ...(Object.keys(member.tags.raw).length > 0 ? { tags: member.tags.raw } : {}),
    ...lags,
  };
}

/** The received and replayed positions of a standby, and the single position of older versions, each with its lag. */
function lagsOf(keys: ClusterKeys, name: string): Readonly<Record<string, unknown>> {
  const member = keys.members.get(name)?.value;
  const { receive, replay, furthest } = standbyLagIn(keys, name);
  return {
    receive_lsn: positionToJson(member?.receiveLsn ?? null),
    receive_lag: lagToJson(receive),
    replay_lsn: positionToJson(member?.replayLsn ?? null),
    replay_lag: lagToJson(replay),
    lsn: positionToJson(member?.xlogLocation ?? null),
    lag: lagToJson(furthest),
  };
}

function positionToJson(position: Lsn | null): string {
  return position === null ? 'unknown' : formatLsn(position);
}

/** Patroni's `unknown` for a lag that is not known. */
export function lagToJson(bytes: bigint | null): number | 'unknown' {
  return bytes === null ? 'unknown' : Number(bytes);
}

function addressOf(connUrl: string | null): Readonly<Record<string, unknown>> {
  const address = parseUrl(connUrl ?? '');
  return address === undefined ? {} : { host: address.host, port: address.port };
}

/** `/history`: Patroni's lines `[timeline, position in bytes, reason, time, new leader]`; absent ends are left off. */
export function answerHistory({ turn: { view } }: AnswerContext): Answer {
  const { keys } = view.consul;
  if (keys === null) return nothingRead();
  return json(
    200,
    (keys.history?.value ?? []).map(({ timeline, lsn, reason, timestamp, newLeader }) => {
      const line = [timeline, Number(lsn), reason, timestamp, newLeader];
      while (line.at(-1) === null) line.pop();
      return line;
    }),
  );
}

export function nothingRead(): Answer {
  return refusal(503, 'nothing has been read from Consul yet');
}
