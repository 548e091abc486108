import { sayOutlook } from '../../agent/plan/outlook-words.ts';
import { redact } from '../../base/redact.ts';
import type { Outlook } from '../../cluster/outlook.ts';
import type { SlotOutlook } from '../../cluster/slot-outlook.ts';
import { textOf } from '../../domain/hints/hint.ts';
import { codeOf, type Reason, sentenceOf } from '../../domain/reason.ts';

/** The outlook for `GET /failover-outlook` and `slotkeeper status --json`. */
export function outlookToJson(outlook: Outlook): Readonly<Record<string, unknown>> {
  const { leader, split, promotes, successor, orElse, reason, takesOverMs, afterHostLossMs } = outlook;
  const { lacks, writing, slotsUnknown, standbys } = outlook;
  return {
    sentence: redact(sayOutlook(outlook)),
    leader,
    ...(split === null ? {} : { primaries: split.primaries, fix: textOf(split.fix) }),
    ...(writing === null ? {} : { writing }),
    ...(outlook.failsafeLeader === undefined ? {} : { failsafe_leader: outlook.failsafeLeader }),
    ...(outlook.replay === undefined ? {} : { replay: outlook.replay }),
    ...(outlook.promotion === undefined
      ? {}
      : { promote_command: outlook.promotion.command, still_streaming: outlook.promotion.stillStreaming }),
    promotes,
    successor,
    or_else: orElse,
    ...reasonToJson(reason),
    takes_over_ms: takesOverMs,
    after_host_loss_ms: afterHostLossMs,
    lost_bytes: lacks === null ? 0 : Number(lacks),
    ...(outlook.silent.length === 0 ? {} : { silent_standbys: outlook.silent }),
    slots: outlook.slots.map(slotToJson),
    slots_unknown: slotsUnknown === null ? null : sentenceOf(slotsUnknown),
    standbys: standbys.map(({ member, unfit, slots }) => ({
      member,
      can_take_over: unfit === null,
      ...reasonToJson(unfit),
      slots: slots.map(slotToJson),
    })),
  };
}

function slotToJson({ slot, outcome, on, reason, fix }: SlotOutlook): Readonly<Record<string, unknown>> {
  return { slot, outcome, on, ...reasonToJson(reason), ...(fix === null ? {} : { fix: textOf(fix) }) };
}

function reasonToJson(reason: Reason | null): Readonly<Record<string, unknown>> {
  return reason === null ? {} : { code: codeOf(reason), reason: redact(sentenceOf(reason)) };
}
