import { openPorts, systemClock } from '../../agent/ports.ts';
import type { AgentConfig } from '../../config/agent.ts';
import { senderOf } from '../../domain/server.ts';
import { type LogicalSlot, slotNamePattern } from '../../domain/slot.ts';
import { majorOf } from '../../domain/version.ts';
import { localAddress } from '../../postgres/connection/local-address.ts';
import { type Address, type Credentials, defaultTimeouts } from '../../postgres/settings.ts';
import { primaryUrl } from '../../slots/plan/copy.ts';
import { primaryAddress } from '../../slots/postgres/copy/copy-source.ts';
import { isOtherIdentity } from '../../slots/view/first-positions.ts';
import { templatesSince } from '../../slots/view/method.ts';
import { excludedBy } from '../../slots/view/unprotected.ts';
import { logicalSlots } from '../../turn/select.ts';
import type { View } from '../../turn/view.ts';
import { UsageError } from '../failure.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { DrilledSlot } from './postgres/drill-facts.ts';
import { DrillLimit } from './postgres/limit.ts';
import type { DrillRequest } from './postgres/request.ts';

export interface DrillOptions {
  /** None = all. */
  readonly slots: readonly string[];
  readonly json: boolean;
  readonly maxWal: string;
  readonly waitSeconds: number;
  readonly timeoutSeconds: number;
  readonly workDir: string | null;
}

type Limits = Pick<DrillRequest, 'maxWalBytes' | 'waitMs' | 'timeoutMs' | 'workDir'>;

const longestSeconds = 86_400;

/** Throws UsageError. */
export function limitsOf(options: DrillOptions, { env }: Pick<Terminal, 'env'>): Limits {
  const { slots, maxWal, waitSeconds, timeoutSeconds } = options;
  const wrong = slots.find((name) => !slotNamePattern.test(name));
  if (wrong !== undefined) throw new UsageError(`--slot takes the name of a slot, not ${JSON.stringify(wrong)}`);
  const [, count, unit] = /^([1-9][0-9]{0,5}) ?([MG])i?B$/i.exec(maxWal) ?? [];
  if (count === undefined)
    throw new UsageError(`--max-wal takes a size such as 500MB or 4GB, not ${JSON.stringify(maxWal)}`);
  if (!(timeoutSeconds >= 1 && timeoutSeconds <= longestSeconds))
    throw new UsageError(`--timeout takes 1 to ${longestSeconds} seconds`);
  if (!(waitSeconds >= 0 && waitSeconds <= longestSeconds))
    throw new UsageError(`--wait takes 0 to ${longestSeconds} seconds`);
  return {
    maxWalBytes: Number(count) * 2 ** (unit?.toUpperCase() === 'G' ? 30 : 20),
    waitMs: Math.round(waitSeconds * 1_000),
    timeoutMs: Math.round(timeoutSeconds * 1_000),
    // /tmp is often in memory.
    workDir: options.workDir ?? env['TMPDIR'] ?? '/var/tmp',
  };
}

/** The servers and the slots of the drill, as this member's agent sees them. Throws DrillLimit. */
export async function drillRequest(
  config: AgentConfig,
  view: View,
  slots: readonly string[],
  signal: AbortSignal,
): Promise<Omit<DrillRequest, keyof Limits | 'onProgress'>> {
  const { postgresql } = config;
  const credentials = openPorts(config).superuser();
  const { database } = postgresql.address;
  const declared = [...(view.config?.slots ?? [])].flatMap(([name, slot]) =>
    slot.type === 'logical' && slot.publications !== undefined ? [[name, slot.publications] as const] : [],
  );
  const isWanted = (slot: DrilledSlot): boolean =>
    view.config?.slots.has(slot.name) === true || excludedBy(view.config, { type: 'logical', ...slot }) === null;
  return {
    dataDir: postgresql.dataDir,
    standby: { address: localAddress(postgresql), credentials },
    primary: { address: { ...(await primaryOf(view, credentials, signal)), database }, credentials },
    slots: slots.length > 0 ? slots : isWanted,
    knownCopies: knownCopies(view),
    publications: new Map(declared),
    clock: systemClock,
  };
}

/** Only the stored ledger is evidence. Without one, the view takes every slot with the name of a followed one for a copy. */
function knownCopies({ local: { look }, savedLedger }: View): ReadonlySet<string> {
  if (look === null) return new Set();
  const isListed = ({ name, identity }: LogicalSlot): boolean =>
    savedLedger?.clusterSlots?.includes(name) === true &&
    !isOtherIdentity(savedLedger.slots.get(name)?.identity ?? null, identity);
  const copies = logicalSlots(look).filter(
    (slot) => majorOf(look.versionNum) < templatesSince || slot.synced || isListed(slot),
  );
  return new Set(copies.map(({ name }) => name));
}

/** Without a leader, as before the first start of the agents, the upstream may still be the primary. */
async function primaryOf(
  view: View,
  credentials: Credentials,
  signal: AbortSignal,
): Promise<Omit<Address, 'database'>> {
  const { look, contact } = view.local;
  if (look === null)
    throw new DrillLimit(
      `the local server does not answer${'why' in contact ? `: ${contact.why}` : ''}`,
      'run slotkeeper doctor',
    );
  if (look.role === 'primary')
    throw new DrillLimit('this server is the primary', 'run the drill on the host of a standby');
  const url = primaryUrl(view);
  if (url !== null) return primaryAddress(url, { credentials, timeouts: defaultTimeouts }, signal);
  const sender = senderOf(look);
  if (sender !== null) return sender;
  throw new DrillLimit('there is no leader, and this standby has no upstream', 'run slotkeeper status');
}
