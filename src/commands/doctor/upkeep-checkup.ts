import { realpath } from 'node:fs/promises';
import { inProse } from '../../base/command.ts';
import { describeError } from '../../base/errors.ts';
import { redact } from '../../base/redact.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { hint } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { connect } from '../../postgres/connection/client.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { freshLook } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { archiveFindings } from './archive-checkup.ts';
import type { Finding } from './checkup.ts';
import { failoverFindings } from './failover/checkup.ts';
import { type UnreadSlot, type Upkeep, upkeep } from './postgres/upkeep.ts';
import { ignoreSkipped, type Skip } from './skipped.ts';

const timeouts = { connectTimeoutMs: 5_000, statementTimeoutMs: 5_000 };
/** From these limits on, a slot without a reader is reported: so much WAL, or so many transactions without vacuum. */
const worthBytes = 1024 ** 3;
const worthTransactions = 10_000_000;

/** What the agent does not watch: what has grown on its server, and what a manual failover needs. Never rejects. */
export async function upkeepFindings(
  config: AgentConfig,
  signal: AbortSignal,
  view: View,
  skip: Skip,
): Promise<readonly Finding[]> {
  return [
    ...(await growthFindings(config, signal, freshLook(view.local) === null ? ignoreSkipped : skip)),
    ...(await archiveFindings(config, view, skip, signal)),
    ...(await failoverFindings(view, config, signal)),
  ];
}

/** WAL and dead rows for idle slots, and WAL that waits to be archived. */
async function growthFindings(config: AgentConfig, signal: AbortSignal, skip: Skip): Promise<readonly Finding[]> {
  const { name, postgresql } = config;
  try {
    const connection = await connect(localAddress(postgresql), postgresql.credentials, timeouts, signal);
    try {
      const seen = await connection.run(upkeep(), signal);
      return [...(await dataDirFindings(name, postgresql.dataDir, seen.dataDir)), ...findingsOf(name, seen)];
    } finally {
      await connection.close();
    }
  } catch (error) {
    skip({ subject: 'idle slots, archiving, data_dir', why: redact(describeError(error)), fix: null });
    return [];
  }
}

/** Whether the agent's file names the directory in which the server runs. */
async function dataDirFindings(
  member: string,
  configured: string | null,
  actual: string | null,
): Promise<readonly Finding[]> {
  if (configured === null || actual === null) return [];
  const [ours, theirs] = await Promise.all([configured, actual].map((path) => realpath(path).catch(() => path)));
  if (ours === theirs) return [];
  const found = `postgresql.data_dir is ${configured}, and the server at this address runs in ${actual}`;
  const fix = `set postgresql.data_dir to ${inProse(actual)}, or correct the server's address`;
  return [{ member, subject: 'data_dir', state: 'error', found, fix }];
}

export function findingsOf(member: string, { idleSlots, archive }: Upkeep): readonly Finding[] {
  const costly = idleSlots.filter(
    ({ bytes, transactions }) => (bytes ?? 0) >= worthBytes || (transactions ?? 0) >= worthTransactions,
  );
  return [
    ...costly.map((slot) => idleFinding(member, slot)),
    ...(archive?.failed == null ? [] : [archiveFinding(member, archive.failed, archive.failures)]),
  ];
}

function idleFinding(member: string, { name, bytes, transactions }: UnreadSlot): Finding {
  const kept = [
    ...(bytes === null ? [] : [`${(bytes / 1024 ** 3).toFixed(1)} GiB of WAL`]),
    ...(transactions === null ? [] : [`the dead rows of ${transactions.toLocaleString('en')} transactions`]),
  ];
  return {
    member,
    subject: 'idle slot',
    state: 'warning',
    found: `slot ${name} has no consumer, and retains ${kept.join(' and ')}`,
    fix: hint`start its consumer; if the slot is no longer needed, remove any declaration of it and ${step.dropOnPrimary(name)}`,
  };
}

function archiveFinding(member: string, file: string, failures: number): Finding {
  return {
    member,
    subject: 'archive',
    state: 'warning',
    found: `${file} cannot be archived (${failures} failures so far), so WAL accumulates on disk and is missing from backups`,
    fix: 'fix the archive_command error that is shown in the PostgreSQL log',
  };
}
