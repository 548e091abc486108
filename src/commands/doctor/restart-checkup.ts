import { readFile, readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { AgentConfig } from '../../config/agent.ts';
import { hiddenServerFix, hiddenServerText } from '../../domain/hidden-server.ts';
import { hint } from '../../domain/hints/hint.ts';
import { step } from '../../domain/hints/steps.ts';
import { serviceIn, unitIn, unitOf } from '../../postgres/control/server-unit.ts';
import { whyUnrestartable } from '../../postgres/control/unrestartable.ts';
import { dataDirectory } from '../../postgres/files/data-directory.ts';
import { majorOnDisk } from '../../postgres/files/recovery-signal.ts';
import { findServer } from '../../postgres/files/server-processes.ts';
import { withoutRestarts } from '../../slots/plan/restart-problems.ts';
import { templatesSince } from '../../slots/view/method.ts';
import { byUnit } from '../init/server-commands.ts';
import type { Finding } from './checkup.ts';

/** Whether the agent can stop and start its server, before a slot or a failover needs that. */
export async function restartFindings({ name, ha, managed, postgresql }: AgentConfig): Promise<readonly Finding[]> {
  const { dataDir, control } = postgresql;
  const { isHidden, postmaster } = await findServer(dataDir);
  const finding = { member: name, subject: isHidden ? 'server_not_visible' : 'restart_impossible' };
  if (managed !== null && isHidden) {
    const found = `${hiddenServerText(dataDir)}, so it cannot be managed`;
    return [{ ...finding, state: 'error', found, fix: hiddenServerFix }];
  }
  // Without a server, this command's PATH would be judged in place of the agent's.
  const why = isHidden || postmaster !== null ? await whyUnrestartable(dataDir, control, 'unknown') : null;
  if (why === null && managed !== null) return [];
  if (why === null) {
    if (postmaster === null) return [];
    const groups = await readFile(`/proc/${postmaster.pid}/cgroup`, 'utf8').catch(() => '');
    if (control.kind === 'pg_ctl')
      return ha === 'observe' && serviceIn(groups) === agentUnit ? [inAgentUnit(name)] : unitFindings(name, dataDir);
    // Debian has no pg_ctl on the PATH.
    const binDir = postgresql.binDir ?? (await readlink(`/proc/${postmaster.pid}/exe`).then(dirname, () => null));
    return strayFindings(name, control.stop, groups, { dataDir, binDir });
  }
  const found = `this agent cannot restart its server: ${why}`;
  if (managed !== null) return [{ ...finding, state: 'warning', found, fix: withoutRestarts.layout }];
  return (await hasTemplates(dataDir))
    ? [{ ...finding, state: 'ok', found: `${found}; most slots are copied without a restart`, fix: null }]
    : [{ ...finding, state: 'warning', found: `${found}; ${withoutRestarts.effect}`, fix: withoutRestarts.layout }];
}

const agentUnit = 'slotkeeper.service';

function inAgentUnit(member: string): Finding {
  return {
    member,
    subject: 'unit',
    state: 'warning',
    found: `the agent has restarted the server itself, so it runs in ${agentUnit}, and its own unit does not stop it`,
    fix: 'stop it with pg_ctl when it may be restarted, and start its unit; set postgresql.commands to keep it there',
  };
}

/** After a restart by the agent itself the server runs outside its unit, which then cannot stop it. */
async function unitFindings(member: string, dataDir: string): Promise<readonly Finding[]> {
  const unit = await unitOf(dataDir);
  if (unit === null) return [];
  const { start, stop } = byUnit(unit);
  return [
    {
      member,
      subject: 'unit',
      // Later versions are restarted only with the operator's permission.
      state: (await hasTemplates(dataDir)) ? 'ok' : 'warning',
      found: `a file copy of slots would restart the server without systemd, after which ${unit} could not stop it`,
      fix: `install polkitd, ${unitIn(`/${unit}`) === null ? `add a rule for ${unit} like /usr/share/polkit-1/rules.d/slotkeeper.rules, ` : ''}set postgresql.commands.start to "${start}" and postgresql.commands.stop to "${stop}" in the agent's file, and restart the agent`,
    },
  ];
}

/** A server that was started with pg_ctl, as by a managing agent, ignores its unit. `controlGroups`: the postmaster's; empty = unknown. */
export function strayFindings(
  member: string,
  stop: readonly string[],
  controlGroups: string,
  { dataDir, binDir }: Pick<AgentConfig['postgresql'], 'dataDir' | 'binDir'>,
): readonly Finding[] {
  // A command that was given as text is a single argument of the shell.
  const unit = /(?:^|[ /])systemctl +(?:-\S+ +)*stop +(?:-\S+ +)*['"]?([\w@.:-]+)/.exec(stop.join(' '))?.[1];
  if (unit === undefined || controlGroups === '' || controlGroups.includes(`/${unit.replace(/\.service$/, '')}`))
    return [];
  return [
    {
      member,
      subject: 'unit',
      state: 'warning',
      found: `the server runs outside ${unit}, so postgresql.commands.stop does not stop it`,
      fix: hint`when it may be restarted, ${step.returnToUnit(member, dataDir, unit, join(binDir ?? '', 'pg_ctl'))}`,
    },
  ];
}

/** False if the version is not known. */
async function hasTemplates(dataDir: string): Promise<boolean> {
  const major = await majorOnDisk(dataDirectory(dataDir)).catch(() => null);
  return major !== null && major >= templatesSince;
}
