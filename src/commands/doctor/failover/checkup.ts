import { listed } from '../../../base/listed.ts';
import type { AgentConfig } from '../../../config/agent.ts';
import { decodeDynamicConfig } from '../../../config/dynamic.ts';
import type { ServerLook } from '../../../domain/server.ts';
import { slotNameFromMemberName } from '../../../domain/slot.ts';
import { majorOf } from '../../../domain/version.ts';
import { ownerOf } from '../../../postgres/files/server-user.ts';
import { mayRestartFor, templatesSince } from '../../../slots/view/method.ts';
import { configOf, freshLook } from '../../../turn/select.ts';
import { modeOf } from '../../../turn/site.ts';
import type { View } from '../../../turn/view.ts';
import { patroniKeys } from '../beside-patroni.ts';
import type { Finding } from '../checkup.ts';
import { admissionFindings } from './admission.ts';
import { accountFinding, barrierNeeds, hostFindings } from './host.ts';
import { queryFindings, streamFindings } from './logins.ts';
import { examineMember, type RunningMember, runningMembers } from './members.ts';
import { senderFindings, settingFindings } from './settings.ts';
import { otherClientFindings, slotFindings } from './slots.ts';

/** Before this version, `primary_conninfo` is in `recovery.conf`, where SQL cannot read it. */
const conninfoSince = 12;

/**
 * What the next primary will need. With `ha: observe` these are the prerequisites of the failover in `docs/failover.md`. Never
 * rejects.
 */
export async function failoverFindings(
  view: View,
  config: AgentConfig,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const look = freshLook(view.local);
  if (look === null) return [];
  const { connectAddress, credentials, address, dataDir } = config.postgresql;
  const running = runningMembers(view, look, connectAddress);
  // A cluster without a standby to promote is reported separately.
  if (running.length < 2 || !running.some(({ isCandidate }) => isCandidate)) return senderFindings(view);
  if (config.ha !== 'observe' || modeOf(view) !== 'observe')
    return [...senderFindings(view), ...(await automaticFindings(view, look, config, running, signal))];
  const members = await Promise.all(running.map((member) => examineMember(member, config, signal)));
  const [here, ...others] = members;
  if (here === undefined) return [];
  const account = await ownerOf(dataDir).catch(() => null);
  const noAccess = accountFinding(config, account);
  const successors = majorOf(look.versionNum) < conninfoSince ? [] : others.filter(({ isCandidate }) => isCandidate);
  const ofHost =
    noAccess !== null || account === null
      ? []
      : await Promise.all([
          hostFindings(config),
          ...successors.map((to) => streamFindings(here, to, { account, dataDir }, signal)),
        ]);
  const findings = [
    ...slotFindings(view, members),
    ...otherClientFindings(view, configOf(view)),
    ...settingFindings(view, members),
    ...queryFindings(here, members, {
      user: credentials.user,
      database: address.database,
      isPasswordSet: (credentials.password ?? credentials.passfile) !== null,
      copiesFiles: majorOf(look.versionNum) < templatesSince || mayRestartFor(view, look),
    }),
    ...(noAccess === null ? ofHost.flat() : [noAccess]),
  ];
  const checked = members.map(({ name }) => name);
  const result = findings.every(({ state }) => state === 'ok')
    ? `the prerequisites are met for ${listed(checked)}; `
    : '';
  const found = `${result}not checked: ${notChecked(view, look, checked).join('; ')}`;
  return [...findings, { member: here.name, subject: 'manual failover', state: 'ok', found, fix: null }];
}

/** slotkeeper or Patroni gives the members their slots and settings. These are the prerequisites that neither supplies. */
async function automaticFindings(
  view: View,
  look: ServerLook,
  config: AgentConfig,
  running: readonly RunningMember[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  // Beside Patroni, the agent's own view leaves out the physical slots and the members without an agent.
  const ofPatroni = config.ha === 'beside' ? await patroniKeys(config, signal) : null;
  const declarations =
    ofPatroni === null ? configOf(view) : decodeDynamicConfig(ofPatroni.configText ?? '{}', 'observe').config;
  const memberSlots = [...(ofPatroni?.members.keys() ?? [])].map(slotNameFromMemberName);
  const account = await ownerOf(config.postgresql.dataDir).catch(() => null);
  const hasAccess = accountFinding(config, account) === null;
  const findings = [
    ...otherClientFindings(view, declarations, memberSlots),
    ...(hasAccess ? await barrierNeeds(config) : []),
    ...(hasAccess ? await admissionFindings(view, look, config, running, signal) : []),
  ];
  return findings.map((finding) => ({ ...finding, subject: 'next primary' }));
}

function notChecked(view: View, look: ServerLook, checked: readonly string[]): readonly string[] {
  const down = [...(view.consul.keys?.members.keys() ?? [])].filter((name) => !checked.includes(name));
  return [
    'logins and programs on the other hosts (run doctor on each)',
    'whether the retained WAL will suffice for pg_rewind',
    ...(down.length === 0 ? [] : [`members that are not running (${down.join(', ')})`]),
    ...(look.privileges.superuser ? [] : ["the superuser's login for pg_rewind, because the agent uses another role"]),
    ...(majorOf(look.versionNum) < conninfoSince ? ['the settings in recovery.conf'] : []),
  ];
}
