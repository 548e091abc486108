import { assessmentOfView } from '../../agent/plan/outlook.ts';
import { type Answer, type AnswerContext, json } from '../http/answer.ts';
import { outlookToJson } from '../summaries/outlook-json.ts';
import { contactStatus } from './member-status.ts';

/** `/failover-outlook`: what happens if the primary dies now, in a sentence and in detail; the same on every member. */
export function answerOutlook({ turn: { view }, nowMs }: AnswerContext): Answer {
  const { health, outlook } = assessmentOfView(view);
  return json(200, {
    scope: view.self.scope,
    health,
    ...outlookToJson(outlook),
    consul: contactStatus(view.consul.contact, nowMs),
  });
}
