import { listed } from '../../../base/listed.ts';
import { step } from '../../../domain/hints/steps.ts';
import { hasDefault } from '../../../manage/plan/server-plan.ts';
import type { ConfPreview } from '../../../manage/postgres/data/conf-preview.ts';
import type { Finding } from '../checkup.ts';

/** The values of a hand-made server that defaults would replace. `configured`: the parameters of the cluster configuration. */
export function defaultFindings(
  member: string,
  changes: ConfPreview['settings'],
  configured: Readonly<Record<string, string>>,
): readonly Finding[] {
  const lost = changes.flatMap(({ name, from, to }) =>
    // PostgreSQL keeps no WAL by default, so the default only adds to that.
    from === null || !hasDefault(name) || Object.hasOwn(configured, name) || (name === 'wal_keep_size' && from === '0')
      ? []
      : [{ name, from, to }],
  );
  if (lost.length === 0) return [];
  return [
    {
      member,
      subject: 'takeover',
      state: 'warning',
      found: `defaults would replace ${listed(lost.map(({ name, from, to }) => `${name} (${from} -> ${to})`))}`,
      fix: step.configureManaged(lost.map(({ name, from }) => [`postgresql.parameters.${name}`, from])),
    },
  ];
}
