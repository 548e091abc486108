import process from 'node:process';
import { slotkeeperScript, type SandboxMember } from '../../sandbox/cluster.ts';
import { freePort } from '../../sandbox/ports.ts';
import type { Sandbox, SandboxProcess } from '../../sandbox/processes.ts';
import { logFileOf, slotkeeper } from '../cluster.ts';

/** An agent with the file of the member's Patroni, which looks after the logical slots only. */
export async function startBeside(
  sandbox: Sandbox,
  member: SandboxMember,
  ...words: readonly string[]
): Promise<SandboxProcess & { readonly restUrl: string }> {
  const { name, agent } = member;
  // The port after Patroni's, which it would take by itself, may be a neighbour's here.
  const restapi = `127.0.0.1:${await freePort()}`;
  const agentProcess = await sandbox.spawn({
    name: `beside-${name}`,
    command: process.execPath,
    args: [slotkeeperScript(), 'agent', agent.configFile, ...words],
    logFile: logFileOf(member, 'beside'),
    user: 'server',
    reads: [slotkeeperScript()],
    env: { PATRONI_RESTAPI_LISTEN: restapi, PATRONI_RESTAPI_CONNECT_ADDRESS: restapi },
  });
  return Object.assign(agentProcess, { restUrl: `http://${restapi}` });
}

/** The members on which the slot is ready, as `slotkeeper slots` says. */
export async function readyMembers(member: SandboxMember, slot: string): Promise<readonly string[]> {
  const { slots } = JSON.parse(await slotkeeper(member, 'slots', '--json')) as {
    readonly slots: readonly { readonly slot: string; readonly member: string; readonly verdict: string }[];
  };
  return slots.filter((each) => each.slot === slot && each.verdict === 'ready').map((each) => each.member);
}
