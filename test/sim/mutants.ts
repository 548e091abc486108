import type { AgentPorts } from '../../src/agent/agent-ports.ts';
import type { TxnOperation } from '../../src/consul/port.ts';
import { maxLsn } from '../../src/domain/lsn.ts';
import type { PgServer } from './pg-server.ts';
import { simKeys } from './sim-agent.ts';
import type { Rule } from './violation.ts';
import type { Sabotage } from './world.ts';

/** A rule that is broken on purpose, and which check has to notice. */
export interface Mutant {
  readonly name: string;
  /** Where the search begins: the first history that was seen to show it. It goes on from there once histories have changed. */
  readonly firstSeed?: number;
  readonly finds: readonly Rule[];
  readonly sabotage: Sabotage;
}

/** Slots are advanced further than was planned. */
export function aheadOfConsumers(ports: AgentPorts): AgentPorts {
  const advanceLogicalSlot: AgentPorts['server']['advanceLogicalSlot'] = (slot, signal) =>
    ports.server.advanceLogicalSlot({ ...slot, target: slot.target + 1_000_000n }, signal);
  return { ...ports, server: { ...ports.server, advanceLogicalSlot } };
}

/** No gap gets into `slot_history`. The agent is made to believe that it does: it would wait with everything else until then. */
export function withoutGaps(ports: AgentPorts): AgentPorts {
  const written = (operation: TxnOperation): TxnOperation =>
    operation.verb === 'cas' && operation.key === simKeys.slotHistory
      ? { ...operation, value: operation.value.replaceAll('"gaps"', '"no_gaps"') }
      : operation;
  return {
    ...ports,
    consul: {
      ...ports.consul,
      transact: (operations, signal) => ports.consul.transact(operations.map(written), signal),
      readPrefix: async (prefix, options) => {
        const { index, entries } = await ports.consul.readPrefix(prefix, options);
        const read = (value: string | null): string | null => value?.replaceAll('"no_gaps"', '"gaps"') ?? null;
        return { index, entries: entries.map((entry) => ({ ...entry, value: read(entry.value) })) };
      },
    },
  };
}

/** What was there when its server was promoted, and was not proved usable, passes for a good slot. */
function withoutDoubts(ports: AgentPorts): AgentPorts {
  const doubted = /\{[^{}]*it had not been verified as usable[^{}]*\},?/g;
  const written = (operation: TxnOperation): TxnOperation =>
    operation.verb === 'cas' && operation.key === simKeys.slotHistory
      ? { ...operation, value: operation.value.replaceAll(doubted, '').replaceAll(',]', ']') }
      : operation;
  const { consul } = ports;
  const transact: AgentPorts['consul']['transact'] = (operations, signal) =>
    consul.transact(operations.map(written), signal);
  return { ...ports, consul: { ...consul, transact } };
}

/** No mutation, but a rare premise: a standby loses the first WAL of the slots that its agent copies first. */
function losingWalOnce(ports: AgentPorts, server: PgServer): AgentPorts {
  let isFirst = true;
  const copySlots: AgentPorts['server']['copySlots'] = async (request, signal) => {
    const result = await ports.server.copySlots(request, signal);
    for (const { restartLsn } of isFirst ? result.copied : [])
      server.oldestWal = maxLsn(server.oldestWal, restartLsn + 1n);
    isFirst = false;
    return result;
  };
  return { ...ports, server: { ...ports.server, copySlots } };
}

const never = new Promise<never>(() => undefined);

export const mutants: readonly Mutant[] = [
  {
    name: 'S1: standby slots are advanced past the consumer',
    finds: ['S1'],
    sabotage: { ports: aheadOfConsumers },
  },
  {
    name: 'S2: every slot is called ready',
    firstSeed: 5,
    finds: ['S2'],
    sabotage: {
      turn: (turn) => ({
        ...turn,
        view: {
          ...turn.view,
          verdicts: turn.view.verdicts.map((verdict) => ({ ...verdict, verdict: { kind: 'ready' } })),
        },
      }),
    },
  },
  {
    name: 'S2: the state file is copied without its snapshot',
    firstSeed: 30,
    finds: ['S2'],
    sabotage: {
      ports: (ports, member) => ({
        ...ports,
        server: {
          ...ports.server,
          copySlots: async (request, signal) => {
            const result = await ports.server.copySlots(request, signal);
            for (const { restartLsn } of result.copied) member.server.snapshots.delete(restartLsn);
            return result;
          },
        },
      }),
    },
  },
  {
    name: 'S3: gaps are not recorded',
    finds: ['S3'],
    sabotage: { ports: withoutGaps },
  },
  {
    name: 'S3: what a promotion makes of a slot that was not ready is not recorded',
    firstSeed: 16,
    finds: ['S3'],
    sabotage: { ports: (ports, { server }) => withoutDoubts(losingWalOnce(ports, server)) },
  },
  {
    name: 'S3: slots come back from a backup without the snapshots that they begin at',
    finds: ['S3'],
    sabotage: { note: (slot) => ({ ...slot, hasSnapshot: false }) },
  },
  {
    name: 'S4: a declared slot is dropped on the primary',
    finds: ['S4'],
    sabotage: {
      ports: (ports, member) => ({
        ...ports,
        server: {
          ...ports.server,
          look: async (signal) => {
            const look = await ports.server.look(signal);
            const isOld = ports.clock.wallMs() % 6_000 > 3_000;
            if (member.server.role === 'primary' && isOld) {
              await ports.server.dropSlot({ name: 'orders', type: 'logical' }, signal);
            }
            return look;
          },
        },
      }),
    },
  },
  {
    name: 'S4: what a consumer made on a standby passes for a copy',
    firstSeed: 141,
    finds: ['S4'],
    sabotage: {
      ports: (ports) => ({
        ...ports,
        server: {
          ...ports.server,
          readLedger: async () => {
            const ledger = await ports.server.readLedger();
            return { ...ledger, clusterSlots: [...(ledger.clusterSlots ?? []), 'own_a', 'own_b', 'own_c'] };
          },
        },
      }),
    },
  },
  {
    name: 'S5: slots wait for one that hangs',
    firstSeed: 15,
    finds: ['S5', 'liveness'],
    sabotage: {
      ports: (ports) => {
        let isStuck = false;
        return {
          ...ports,
          server: {
            ...ports.server,
            advanceLogicalSlot: (slot, signal) => {
              isStuck ||= slot.name === 'found_a';
              return isStuck ? never : ports.server.advanceLogicalSlot(slot, signal);
            },
          },
        };
      },
    },
  },
  {
    name: 'S6: the leader’s keys are written without a fence',
    firstSeed: 74,
    finds: ['S6'],
    sabotage: {
      ports: (ports) => ({
        ...ports,
        consul: {
          ...ports.consul,
          transact: (operations: readonly TxnOperation[], signal) =>
            ports.consul.transact(
              operations.filter(({ verb }) => verb !== 'check-session'),
              signal,
            ),
        },
      }),
    },
  },
  {
    name: 'S7: a server says that it is fit although it is not',
    finds: ['S7', 'server', 'liveness'],
    sabotage: {
      ports: (ports) => ({
        ...ports,
        server: {
          ...ports.server,
          look: async (signal) => {
            const look = await ports.server.look(signal);
            const settings = { ...look.settings, walLevel: 'logical', maxReplicationSlots: 100 };
            return { ...look, settings, versionNum: Math.max(look.versionNum, 110_000) };
          },
        },
      }),
    },
  },
];
