import process from 'node:process';
import { slotkeeperScript, type SandboxMember } from '../../sandbox/cluster.ts';
import { run } from '../../sandbox/run.ts';

/** What `doctor --downgrade-to` prints on a member. Rejects with CommandFailed if it finds an error. */
export function downgradeCheck({ agent }: SandboxMember, version: string): Promise<string> {
  return run(process.execPath, [slotkeeperScript(), 'doctor', agent.configFile, '--downgrade-to', version]);
}
