// The two settings with which the local server streams from the primary.

import { configIn } from '../../cluster/config.ts';
import { memberSlotIn } from '../../cluster/names.ts';
import type { ClusterKeys } from '../../domain/cluster.ts';
import { listedNames, listsStandby } from '../../domain/commit-rule.ts';
import { slotNameFromMemberName } from '../../domain/slot.ts';
import type { UrlAddress } from '../../domain/url.ts';
import { conninfoOf, settingsOf } from '../../postgres/connection/conninfo.ts';

export interface StreamSettings {
  readonly primary_conninfo: string;
  readonly primary_slot_name: string;
}

/** `conninfo` with another address and name. Each keyword stands once, because PostgreSQL uses only the first 1,023 bytes. */
export function repointed(conninfo: string, { host, port }: UrlAddress, name: string): string {
  const given = settingsOf(conninfo);
  if (given === undefined) throw new Error('primary_conninfo cannot be parsed; correct or remove it');
  const settings = new Map(given).set('host', host).set('port', String(port));
  // It would override `host`.
  settings.delete('hostaddr');
  settings.set('application_name', name);
  return conninfoOf(settings);
}

interface Naming {
  readonly member: string;
  readonly conninfo: string;
  readonly clusterName: string;
  /** Whether these settings have come with a copy of the primary. */
  readonly isCopied: boolean;
  /** The primary's `synchronous_standby_names`. */
  readonly awaitedNames: string;
}

/** The server's `application_name`. One that is its own stays, because commits may wait for that name on any member. */
export function nameFor({ member, conninfo, clusterName, isCopied, awaitedNames }: Naming, keys: ClusterKeys): string {
  const given = settingsOf(conninfo)?.get('application_name') ?? '';
  if (isCopied || keys.members.has(given)) return member;
  if (given !== '') return given;
  const implied = clusterName === '' ? 'walreceiver' : clusterName;
  return listedNames(awaitedNames.toLowerCase()).includes(implied.toLowerCase()) ? implied : member;
}

/** Whether the primary waits for synchronous standbys, and a standby of this name cannot be one of them. */
export function isLeftOut(name: string, awaitedNames: string): boolean {
  return listedNames(awaitedNames).length > 0 && !listsStandby(awaitedNames, name);
}

/** The configured slot, unless it came with a copy of another member. Without one, a slot may be declared under the `streamName`. */
export function slotFor(member: string, streamName: string, setting: string, keys: ClusterKeys): string {
  const named = slotNameFromMemberName(streamName);
  const isDeclared = configIn(keys)?.slots.get(named)?.type === 'physical';
  const configured = setting === '' && isDeclared ? named : setting;
  const isAnothers = [...keys.members].some(
    ([name, { value }]) =>
      name !== member && (value?.extras?.primarySlotName === configured || memberSlotIn(keys, name) === configured),
  );
  return configured === '' || isAnothers ? memberSlotIn(keys, member) : configured;
}
