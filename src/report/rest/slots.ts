import { leaderName } from '../../domain/cluster.ts';
import { describeNewer } from '../../domain/stored-format.ts';
import { consumersIn } from '../../cluster/consumers.ts';
import { slotTableOf } from '../../cluster/slot-table.ts';
import { consumerToJson } from '../summaries/consumers.ts';
import { slotsUnknownBecause, templateRows } from '../summaries/explain.ts';
import { gateToJson, historyToJson, lostToJson, slotToJson, templateToJson } from '../summaries/slots-json.ts';
import { json, refusal, type Answer, type AnswerContext } from '../http/answer.ts';
import { nothingRead } from './cluster.ts';
import { contactStatus } from './member-status.ts';

/**
 * `/slots`: every slot with its verdict, method, reason, position and lag on every member; the template slots of the
 * standbys; the consumers; the gate; and lost changes. `?history` adds what each promotion did to the slots.
 */
export function answerSlots({ turn: { view, plan }, nowMs }: AnswerContext, query: URLSearchParams): Answer {
  const { keys, contact } = view.consul;
  if (keys === null) return nothingRead();
  const newer = keys.slotHistory?.newer;
  if (query.has('history') && newer !== undefined) return refusal(503, describeNewer(newer));
  const member = view.self.name;
  const unknown = slotsUnknownBecause(keys);
  return json(200, {
    scope: view.self.scope,
    leader: leaderName(keys),
    ...(unknown === null ? {} : { unknown }),
    slots: slotTableOf(keys, { member, verdicts: view.verdicts })
      .filter(({ type, cells }) => type === 'logical' || cells.some(({ found }) => found !== null))
      .map((slot) => slotToJson(keys, slot, view.nowWallMs)),
    templates: templateRows(keys, { member, templates: plan.member.extras?.templates ?? new Map() }).map(
      templateToJson,
    ),
    consumers: consumersIn(keys).map(consumerToJson),
    gate: gateToJson(keys),
    lost: lostToJson(keys),
    ...(query.has('history') ? { history: historyToJson(keys.slotHistory?.value ?? []) } : {}),
    consul: contactStatus(contact, nowMs),
  });
}
