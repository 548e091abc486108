import { redact } from '../../base/redact.ts';
import { pendingRestartToJson } from '../../consul/codec/pending-restart.ts';
import { progressToJson } from '../../consul/codec/progress-fields.ts';
import { scheduledRestartToJson } from '../../consul/codec/restart.ts';
import { checkStateOf } from '../../domain/check.ts';
import { leaderName } from '../../domain/cluster.ts';
import { withFixAsText } from '../../domain/hints/hint.ts';
import type { ServerLook } from '../../domain/server.ts';
import { priorityForPatroni } from '../../manage/plan/patroni-priority.ts';
import { isFailsafeActive } from '../../manage/view/failsafe.ts';
import { saidHold } from '../../turn/intent.ts';
import { freshLook, isPaused } from '../../turn/select.ts';
import type { Contact, LocalView, SessionState } from '../../turn/view.ts';
import type { AnswerContext } from '../http/answer.ts';
import { plain } from '../words/plain.ts';
import { isInQuorum, isSynchronous, replicationState } from './health-answers.ts';

/**
 * What `/patroni` and every health check report about this member, under Patroni's names; positions are numbers of
 * bytes. Additional fields of slotkeeper are under `slotkeeper`. Unknown fields are left out.
 */
export function memberStatus(moment: AnswerContext): Readonly<Record<string, unknown>> {
  const { view, plan } = moment.turn;
  const look = freshLook(view.local);
  const { keys } = view.consul;
  const priority = priorityForPatroni(view);
  const tags = { ...view.self.tags.raw, ...(priority === null ? {} : { failover_priority: priority }) };
  return {
    state: plan.member.state,
    ...(look === null ? {} : serverStatus(view.local, look)),
    role: plan.member.role,
    ...(isSynchronous(moment).kind === 'yes' && look?.role === 'standby' ? { sync_standby: true } : {}),
    ...(isInQuorum(moment).kind === 'yes' && look?.role === 'standby' ? { quorum_standby: true } : {}),
    ...(isPaused(view) ? { pause: true } : {}),
    ...(keys === null || leaderName(keys) === null ? { cluster_unlocked: true } : {}),
    ...(isFailsafeActive(view) ? { failsafe_mode_is_active: true } : {}),
    dcs_last_seen: Math.floor(
      (moment.nowWallMs - (ageMs(view.consul.contact, moment.nowMs) ?? moment.nowWallMs)) / 1_000,
    ),
    ...(view.self.site === null ? {} : { site: view.self.site }),
    ...(Object.keys(tags).length > 0 ? { tags } : {}),
    ...(view.local.look === null ? {} : { database_system_identifier: view.local.look.systemIdentifier }),
    ...(plan.member.pendingRestart ? { pending_restart: true } : {}),
    ...(plan.member.pendingRestartReason.size === 0
      ? {}
      : { pending_restart_reason: pendingRestartToJson(plan.member.pendingRestartReason) }),
    ...(plan.member.scheduledRestart === null
      ? {}
      : { scheduled_restart: scheduledRestartToJson(plan.member.scheduledRestart) }),
    patroni: { version: plan.member.version, scope: view.self.scope, name: view.self.name },
    slotkeeper: {
      version: view.self.agentVersion,
      consul: contactStatus(view.consul.contact, moment.nowMs),
      postgresql: contactStatus(view.local.contact, moment.nowMs),
      session: sessionStatus(view.session),
      slots: checkStateOf(view.verdicts),
      ...(plan.member.extras?.progress === undefined ? {} : { progress: progressToJson(plan.member.extras.progress) }),
      ...(view.self.ha === 'manage' ? { reinitialized: view.memory.requests.isReinitialized } : {}),
      problems: plan.problems.map(({ what, ...problem }) => ({ ...withFixAsText(problem), what: redact(what) })),
      holds: plan.holds.map(saidHold).map((held) => ({ ...held, why: redact(held.why) })),
    },
  };
}

function serverStatus(local: LocalView, look: ServerLook): Readonly<Record<string, unknown>> {
  const state = replicationState(local);
  return {
    postmaster_start_time: timestamp(look.startedAtWallMs),
    server_version: look.versionNum,
    xlog:
      look.role === 'primary'
        ? { location: Number(look.currentLsn ?? 0n) }
        : {
            received_location: Number(look.receivedLsn ?? 0n),
            replayed_location: Number(look.replayedLsn ?? 0n),
            replayed_timestamp: look.replayedAtWallMs === null ? null : timestamp(look.replayedAtWallMs),
            paused: look.replayPaused,
          },
    timeline: look.timeline,
    ...(state === null ? {} : { replication_state: state }),
    ...(look.replication.length === 0
      ? {}
      : {
          replication: look.replication.map((client) => ({
            application_name: client.applicationName,
            client_addr: client.clientAddress,
            state: client.state,
            sync_state: client.syncState,
          })),
        }),
  };
}

/** Patroni's form: `2026-01-02 03:04:05.000+00:00`. */
function timestamp(wallMs: number): string {
  return new Date(wallMs).toISOString().replace('T', ' ').replace('Z', '+00:00');
}

function sessionStatus(session: SessionState): Readonly<Record<string, unknown>> {
  if (session.kind === 'none') return { held: false, why: redact(session.why) };
  const { ttlSeconds, clampedFrom } = session;
  return {
    held: true,
    ttl_seconds: ttlSeconds,
    ...(clampedFrom === null ? {} : { clamped_from_seconds: clampedFrom }),
  };
}

/** The state of the contact with Consul or PostgreSQL, and the age of what is known from there. */
export function contactStatus(contact: Contact, nowMs: number): unknown {
  const age = ageMs(contact, nowMs);
  return plain({
    state: contact.kind,
    age_seconds: age === null ? null : Math.round(age / 100) / 10,
    why: contact.kind === 'broken' ? redact(contact.why) : null,
  });
}

/** How long nothing new can have come: since the last contact, or since it broke. */
export function ageMs(contact: Contact, nowMs: number): number | null {
  if (contact.kind === 'never') return null;
  return Math.max(0, nowMs - (contact.kind === 'good' ? contact.atMs : contact.sinceMs));
}
