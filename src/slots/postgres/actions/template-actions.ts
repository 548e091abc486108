import { unless } from '../../../postgres/connection/expected-error.ts';
import type { Pool } from '../../../postgres/connection/pool.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { type LocalServer, ServerError } from '../../../postgres/port.ts';
import { logStandbySnapshot } from '../../../postgres/sql/log-standby-snapshot.ts';
import { type CopyAnswer, copyFromTemplate, type CopyObstacle } from '../sql/copy-from-template.ts';
import type { Advancer } from './advance.ts';
import { inBatches } from './batches.ts';
import { type Ask, requireMajor } from './required-version.ts';

export type TemplateActions = Pick<LocalServer, 'copyFromTemplate' | 'logStandbySnapshot'>;

const obstacles: Readonly<Record<CopyObstacle, string>> = {
  not_a_standby: 'the server is no longer a standby',
  template_gone: 'the template slot does not exist, or is still being created',
  template_ahead: 'the template slot is past the position that the copy needs',
};

/** What templates need: both came with PostgreSQL 16. `ask` goes to any database. */
export function templateActions(pool: Pool, ask: Ask, advance: Advancer['advance']): TemplateActions {
  /** Shared by the copies that start together. */
  let versionCheck: Promise<unknown> | null = null;
  const copy = inBatches<Parameters<LocalServer['copyFromTemplate']>[0], Exclude<CopyAnswer, 'postponed'>>({
    pool,
    groupOf: ({ template }) => template,
    statement: ({ template }, slots) => copyFromTemplate(template, slots),
  });
  return {
    copyFromTemplate: async (slot, signal) => {
      const what = `copy slot ${slot.template} as ${slot.name}`;
      await (versionCheck ??= requireMajor(ask, 16, what, signal).finally(() => (versionCheck = null)));
      // If somebody else has just made the slot, it is advanced like any other existing slot.
      const answer = (await copy(slot, signal).catch(unless(sqlstate.duplicateObject, null))) ?? 'needs_advance';
      if (answer !== 'at_target' && answer !== 'needs_advance') {
        const state = answer === 'template_gone' ? sqlstate.undefinedObject : sqlstate.objectNotInPrerequisiteState;
        throw new ServerError(`${what}: ${obstacles[answer]}`, 'refused', state);
      }
      const { name, target } = slot;
      // No advance to the position where the copy already is. It would release old catalog rows, and the copy may have
      // been made to keep them.
      if (answer === 'at_target') return target;
      return (await advance({ database: slot.database, name, type: 'logical', target }, signal)).position;
    },
    logStandbySnapshot: async (signal) => {
      await requireMajor(ask, 16, 'log the running transactions', signal);
      await ask(logStandbySnapshot(), signal);
    },
  };
}
