import { describeError } from '../../base/errors.ts';
import { leaderName } from '../../domain/cluster.ts';
import type { ManagedContext } from '../../postgres/control/managed-context.ts';
import type { StartEnvironment } from '../../postgres/control/start-environment.ts';
import type { AgentFileOptions } from '../agent.ts';
import { type ExitCode, exitCodes } from '../exit-code.ts';
import { confirmed } from '../terminal/confirmation.ts';
import type { Terminal } from '../terminal/terminal.ts';
import type { HeldLead } from './held-lead.ts';
import { openServer } from './postgres/open-server.ts';
import { forgetUpgrade, type UpgradeNote, writeUpgradeNote } from './postgres/upgrade-note.ts';
import * as steps from './postgres/upgrade.ts';
import { settle, transferScope } from './upgrade-keys.ts';
import { insteadOfAgent, onUpgradeScene, type UpgradeScene, workAt } from './upgrade-scene.ts';

const { closeForGood, discard, expectOldData, expectStart, goBeyond, lastPosition, takeBack } = steps;

/** For steps that must not be interrupted. */
const never = new AbortController().signal;

/** `slotkeeper upgrade --undo`: the scope returns to the old cluster. */
export function undoUpgrade(
  options: AgentFileOptions & { readonly force: boolean },
  terminal: Terminal,
): Promise<ExitCode> {
  return onUpgradeScene(options, terminal, async (scene) => {
    const { note, stage, reading, config } = scene;
    if (note === null) throw new Error('there is no upgrade to undo on this host');
    if (stage === 'elsewhere') throw new Error('the scope now belongs to another cluster; nothing was undone');
    const leader = leaderName(reading.keys);
    if (leader !== null && leader !== config.name)
      throw new Error(`${leader} is the leader now; only the member that was upgraded can revert`);
    const { old, made } = await worksOf(scene, note);
    await expectOldData(old, note.old.identifier);
    // After an upgrade that was broken off, the old server may still run, and nobody uses the new one.
    if (stage !== 'broken_off') await expectStart(old, terminal.stop);
    const question = 'Everything written since the upgrade will be missing. Revert to the old data?';
    if (stage !== 'broken_off' && !options.force && !(await confirmed(terminal, question))) return exitCodes.failure;
    await insteadOfAgent(scene, [note.old.dataDir, note.new.dataDir], terminal, async (lead) => {
      if (stage === 'broken_off') return restartOldServer({ old, made }, note, lead, null, terminal);
      // The other member's server may still run, and its consumers may have read further than is known here.
      if (!(await lead.isUnbroken()))
        throw new Error('another member was the last leader; first switch over to this one with slotkeeper switchover');
      const change = { from: note.new.identifier ?? '', to: note.old.identifier, keys: note.keys };
      // The agent may have started the new server. This keeps its data from being deleted, even if the command is killed and repeated.
      await writeUpgradeNote({ ...note, new: { ...note.new, isOpen: true } }, old.user);
      let isBeyond = false;
      try {
        const end = await lastPosition(made, never);
        await closeForGood(made);
        // Done before Consul names the old cluster: from then on anybody may start its server.
        await goBeyond(old, end, never);
        isBeyond = true;
        await transferScope(reading, { ...change, session: lead.session() }, terminal);
      } catch (error) {
        // Before `isBeyond` Consul's answer does not matter: an interrupted undo may already have named the old cluster there.
        if (!isBeyond || (await settle(reading, change)) !== change.to) {
          terminal.err('The undo failed; restoring the new server.');
          await openServer(made, null, never);
          throw error;
        }
      }
      await openServer(old, null, never);
      await forgetUpgrade(note, old.user);
    });
    const { dataDir, binDir } = note.old;
    terminal.out('Success: the old server accepts writes. Next steps:');
    terminal.out(`  1. Check that the agent's file has data_dir: ${dataDir} and bin_dir: ${binDir}`);
    terminal.out('  2. systemctl start slotkeeper');
    terminal.out('  3. slotkeeper resume');
    if (stage === 'broken_off') return exitCodes.ok;
    terminal.out(
      '  4. On each standby that was upgraded: restore the previous settings, then systemctl restart slotkeeper',
    );
    terminal.out(
      `The data written since the upgrade is in ${note.new.dataDir}. Delete that directory before you upgrade again.`,
    );
    return exitCodes.ok;
  });
}

export interface Works {
  readonly old: ManagedContext;
  /** The new cluster. */
  readonly made: ManagedContext;
}

export async function worksOf({ config }: UpgradeScene, note: UpgradeNote): Promise<Works> {
  return { old: await workAt(config, note.old), made: await workAt(config, note.new) };
}

/**
 * After an interrupted upgrade: starts the old server as before. If another member has led since, the server stays
 * down, and its agent lets it follow that member.
 */
export async function restartOldServer(
  { old, made }: Works,
  note: UpgradeNote,
  lead: HeldLead,
  like: StartEnvironment | null,
  terminal: Pick<Terminal, 'err'>,
): Promise<void> {
  if (await lead.isUnbroken()) {
    const { identifier } = note.new;
    await takeBack(old, made, { identifier, like }, never);
    try {
      await discard(made, identifier);
      await forgetUpgrade(note, old.user);
    } catch (error) {
      const what = `The old server is running, but ${note.new.dataDir} could not be deleted`;
      terminal.err(`WARNING: ${what}: ${describeError(error)}. Run slotkeeper upgrade --undo to retry.`);
    }
    return;
  }
  await closeForGood(old);
  throw new Error(
    'another member has been the leader in the meantime, so the old server stays down. Start its agent to make it follow',
  );
}
