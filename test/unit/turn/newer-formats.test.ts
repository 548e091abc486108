import { expect, test } from 'vitest';
import { plan } from '../../../src/agent/plan/plan.ts';
import type { ClusterKeys } from '../../../src/domain/cluster.ts';
import { unfitBecause } from '../../../src/manage/plan/fitness.ts';
import { relationOnDisk } from '../../../src/manage/plan/history-relation.ts';
import { aDisk, aRequest, managed, managedKeys, vacantKeys } from '../../support/lead.ts';
import { kindsOf } from '../../support/situations.ts';
import { aKey } from '../../support/turns.ts';

function newer(format: 'status' | 'slotHistory' | 'terms'): Partial<ClusterKeys> {
  return { [format]: { ...aKey(null, { problem: 'newer' }), newer: { format, place: `key ${format}`, version: 2 } } };
}

test.each([
  ['status', 'publish_status'],
  ['terms', 'publish_terms'],
] as const)('a leader replaces a damaged %s, but reports and keeps a newer one', (format, write) => {
  expect(kindsOf(managed('alpha', { keys: managedKeys({ [format]: aKey(null, { problem: 'damaged' }) }) }))).toContain(
    write,
  );
  const view = managed('alpha', { keys: managedKeys(newer(format)) });
  expect(kindsOf(view).filter((kind) => [write, 'stop_server', 'release_leader'].includes(kind))).toEqual([]);
  expect(plan(view).problems.map(({ code }) => code)).toContain('format_too_new');
});

test.each([
  ['status', undefined],
  ['slotHistory', undefined],
  ['terms', 'needs_newer_agent'],
] as const)('a standby that cannot write %s is not promoted automatically', (format, whenAsked) => {
  const unfit = (keys: Partial<ClusterKeys>): string | undefined =>
    unfitBecause(managed('beta', { keys: vacantKeys({ ...newer(format), ...keys }) }))?.code;
  expect(unfit({})).toBe('needs_newer_agent');
  expect(unfit({ failover: aRequest({ leader: null }) })).toBe(whenAsked);
});

test('a former primary is not judged as if there were no terms', () => {
  const view = managed('beta', { keys: managedKeys(newer('terms')) });
  expect(relationOnDisk(view, aDisk({}, { isStandby: false }))).toMatchObject({
    kind: 'unknown',
    why: { code: 'needs_newer_agent' },
  });
});
