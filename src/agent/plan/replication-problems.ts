import { sizeText } from '../../base/size.ts';
import { membersWithoutQuorum } from '../../cluster/quorum.ts';
import type { Problem } from '../../domain/problem.ts';
import { hints } from '../../domain/runbook/problems.ts';
import { silentStandbys } from '../../manage/view/replies.ts';
import { configOf, holdsLeader } from '../../turn/select.ts';
import { siteOf } from '../../turn/site.ts';
import type { View } from '../../turn/view.ts';

/** What the leader reports about its standbys. */
export function replicationProblems(view: View): readonly Problem[] {
  if (!holdsLeader(view)) return [];
  const silent = [...silentStandbys(view.memory.lead.replies)].map(([name, bytes]): Problem => ({
    code: 'standby_silent',
    subject: name,
    severity: 'warning',
    what: `${name} has stopped confirming WAL, and lacks the last ${sizeText(bytes)}`,
    fix: hints.standby_silent(siteOf(view), name),
  }));
  return [...silent, ...oldAgentProblems(view)];
}

function oldAgentProblems(view: View): readonly Problem[] {
  if (view.self.ha !== 'manage' || configOf(view)?.lead.quorumCommit !== true) return [];
  const names = membersWithoutQuorum(view.consul.keys).join(', ');
  if (names === '') return [];
  const what = `quorum commit is suspended, because slotkeeper on ${names} does not support it: every commit waits for ${names}`;
  const fix = hints.quorum_unsupported;
  return [{ code: 'quorum_unsupported', severity: 'error', what, fix }];
}
