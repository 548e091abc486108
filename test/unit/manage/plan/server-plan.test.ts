import { describe, expect, test } from 'vitest';
import { leadProblems } from '../../../../src/manage/plan/problems.ts';
import { wantedServerPlan } from '../../../../src/manage/plan/server-plan.ts';
import { down, leadConfig, managed, vacantKeys, withConfig, withLead } from '../../../support/lead.ts';
import { after, done, kindsOf, later } from '../../../support/situations.ts';

describe('where a standby streams from', () => {
  test('an agent that has just been started learns from its server, while nobody leads', () => {
    const view = managed('beta', { keys: vacantKeys(), lead: { configured: { plan: null } } });
    expect(withConfig(wantedServerPlan, view).upstream).toEqual({
      member: 'alpha.test',
      host: 'alpha.test',
      port: 5432,
      slot: 'beta',
    });
  });
});

test('a server that follows another upstream is still to be told what else has changed', () => {
  const view = managed('beta');
  const plan = withConfig(wantedServerPlan, view);
  const told = withLead(view, {
    configured: { plan: { ...plan, upstream: null, synchronousStandbyNames: '1 ("beta")' } },
  });
  const following = after(told, [done({ kind: 'follow', plan }, null)]);
  expect(following.memory.lead.configured.plan?.upstream).toEqual(plan.upstream);
  expect(kindsOf(later(following, 10_000))).toContain('configure_server');
});

test('hot_standby_feedback that Patroni switched on for slots stays on in the new configuration file', () => {
  const view = managed('beta');
  const feedback = (feedbackSet: boolean) =>
    withConfig(wantedServerPlan, { ...view, ledger: { ...view.ledger!, feedbackSet } }).parameters[
      'hot_standby_feedback'
    ];
  expect(feedback(false)).toBe('on');
  // Set by ALTER SYSTEM, it does not depend on the file.
  expect(feedback(true)).toBeUndefined();
});

/** What becomes of parameters of the cluster's configuration. */
function dynamic(parameters: Readonly<Record<string, string>>): Readonly<Record<string, string>> {
  const { postgresql } = leadConfig({}).lead;
  const config = leadConfig({ postgresql: { ...postgresql, parameters } });
  return withConfig(wantedServerPlan, managed('gamma', { config, local: { ...down({ kind: 'empty' }), look: null } }))
    .parameters;
}

test('an orderly stop has no limit after which standbys lack the last commits', () => {
  expect(dynamic({ wal_sender_shutdown_timeout: '0' })).toMatchObject({ wal_sender_shutdown_timeout: '-1' });
});

describe('WAL that is kept', () => {
  test('is some by default, also where the version is not known yet', () => {
    expect(dynamic({})).toMatchObject({ wal_keep_size: '128MB' });
  });

  test('is what the cluster’s configuration says, under either name', () => {
    expect(dynamic({ wal_keep_size: '1GB' })).toMatchObject({ wal_keep_size: '1GB' });
    expect(dynamic({ wal_keep_segments: '64' })).toMatchObject({ wal_keep_segments: '64' });
    expect(dynamic({ wal_keep_segments: '64' })).not.toHaveProperty('wal_keep_size');
  });
});

test('settings that a standby could not have as planned wait for a restart', () => {
  const view = managed('beta');
  const start = { kind: 'start_server', plan: withConfig(wantedServerPlan, view), term: null } as const;
  const started = after(view, [
    done<'start_server'>(start, new Map([['max_connections', { from: '200', to: '100' }]])),
  ]);
  expect(leadProblems(started)).toMatchObject([{ code: 'pending_restart' }]);
  expect(kindsOf(started)).not.toContain('configure_server');
});

describe('a primary’s data is marked as a standby’s', () => {
  test('while it runs', () => {
    const view = managed('alpha');
    const plan = withConfig(wantedServerPlan, view);
    expect(plan.primarySinceWallMs).toBe(view.local.look?.startedAtWallMs);
    expect(plan.parameters).toMatchObject({ restart_after_crash: 'off' });
    expect(kindsOf(view)).not.toContain('configure_server');
  });

  test('also after it was started again, or promoted', () => {
    const restarted = managed('alpha', {
      lead: { configured: { plan: { ...withConfig(wantedServerPlan, managed('alpha')), primarySinceWallMs: 1 } } },
    });
    expect(kindsOf(restarted)).toContain('configure_server');
    expect(withConfig(wantedServerPlan, managed('beta')).primarySinceWallMs).toBeNull();
  });

  test('but in a pause, when operators start servers themselves', () => {
    const plan = withConfig(wantedServerPlan, managed('alpha', { config: leadConfig({}, { pause: true }) }));
    expect(plan.primarySinceWallMs).toBeNull();
    expect(plan.parameters).not.toHaveProperty('restart_after_crash');
  });
});
