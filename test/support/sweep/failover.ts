// What really happens: the primary's host dies, the standby is promoted as the manual says, and the consumer resumes.

import { setTimeout as delay } from 'node:timers/promises';
import { describeError } from '../../../src/base/errors.ts';
import type { PostgresServer } from '../../sandbox/postgres-server.ts';
import { eventually } from '../eventually.ts';
import type { Members } from './pair.ts';
import { database, type Traffic } from './traffic.ts';

const resumeWithinMs = 20_000;

/** Resolves to what went wrong; null = the consumer has every row of the new primary's table. */
export async function failOver({ primary, standby }: Members, traffic: Traffic): Promise<string | null> {
  const { server } = standby;
  await primary.agent.kill();
  if ((await primary.server.postmasterPid()) !== undefined) await primary.server.kill();
  await traffic.stopWriter();
  await traffic.disconnect();
  try {
    const { code, output } = await standby.run('promote');
    if (code !== 0) throw new Error(`promote ${code === null ? 'hung' : `exited with status ${code}`}: ${output}`);
    await step('the checkpoint', () => checkpoint(server));
    await step('writing', () => traffic.write(server));
    await step('the consumer', () => resume(server, traffic));
    return null;
  } catch (error) {
    return `${describeError(error)} (last error in the standby's log: ${(await lastError(server)) ?? 'none'})`;
  }
}

/**
 * Buffers and loaded files can hide a fault from one failover. Resolves to what a restart of the new primary and ordinary work
 * after it reveal; null = nothing.
 */
export async function restartAfterFailover({ standby: { server } }: Members, traffic: Traffic): Promise<string | null> {
  await traffic.disconnect();
  try {
    await step('its stop', () => server.stop());
    await step('its start', () => server.launch().then(() => server.untilReady(resumeWithinMs)));
    await step('the consumer', () => resume(server, traffic));
    await step('ordinary work', () => workOn(server));
    return null;
  } catch (error) {
    return `the new primary does not survive a restart: ${describeError(error).split('\n')[0]} (${(await lastError(server)) ?? 'no error'})`;
  }
}

/** Uses the files that inserts do not: those of subtransactions and multixacts, and the visibility maps. */
async function workOn(server: PostgresServer): Promise<void> {
  const lockThenUpdate = 'begin; select from notes for share; savepoint locked; update notes set id = id; commit';
  for (const sql of [lockThenUpdate, 'vacuum', 'checkpoint']) await server.query(sql, [], database);
}

async function checkpoint(server: PostgresServer): Promise<void> {
  // The manual has the operator adjust this after a promotion; the new primary has no standby.
  const [names] = await server.query<{ value: string }>(`select current_setting('synchronous_standby_names') as value`);
  if (names?.value !== '') await server.alterSystem({ synchronous_standby_names: '' });
  await server.query('checkpoint');
}

async function resume(server: PostgresServer, traffic: Traffic): Promise<void> {
  const consumer = traffic.connect(server);
  // One row is written before the consumer returns, and one after.
  await traffic.write(server);
  await eventually(
    async () => {
      const { length } = await traffic.missingOn(server);
      if (length > 0) throw new Error(`${length} rows are missing; ${consumer.lastTrouble ?? 'it reports no error'}`);
      return true;
    },
    { what: 'all rows', timeoutMs: resumeWithinMs, intervalMs: 500 },
  );
}

async function step(name: string, work: () => Promise<void>): Promise<void> {
  await withinLimit(work()).catch((error: unknown) => {
    throw new Error(`${name} failed: ${error instanceof Error ? error.message : String(error)}`);
  });
}

/** A query can hang in a broken server. It ends when the sandbox closes. */
export function withinLimit<T>(work: Promise<T>): Promise<T> {
  const limit = delay(2 * resumeWithinMs, undefined, { ref: false }).then(() => Promise.reject(new Error('it hung')));
  return Promise.race([work, limit]);
}

/** Skips the errors that every failover causes. */
export async function lastError(server: PostgresServer): Promise<string | null> {
  const expected = /primary server|administrator command|database system is|end-of-streaming|WAL stream/;
  const errors = (await server.logTail(2_000)).match(/\b(?:ERROR|FATAL|PANIC): .*/g) ?? [];
  return errors.findLast((line) => !expected.test(line)) ?? null;
}
