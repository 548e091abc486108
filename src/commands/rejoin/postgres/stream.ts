// Choosing how the local server logs in to the primary, and writing that into its configuration.

import { describeError } from '../../../base/errors.ts';
import { sslOptions } from '../../../postgres/connection/ssl-options.ts';
import { conninfoOf, settingsOf } from '../../../postgres/connection/conninfo.ts';
import { unless } from '../../../postgres/connection/expected-error.ts';
import { sqlstate } from '../../../postgres/connection/sqlstate.ts';
import { exists } from '../../../postgres/files/exists.ts';
import { type Account, ownAccount } from '../../../postgres/files/server-user.ts';
import type { Credentials } from '../../../postgres/settings.ts';
import type { Ask } from '../../../slots/postgres/actions/required-version.ts';
import { createPhysicalSlot, dropInvalidated } from '../../../slots/postgres/actions/slot-actions.ts';
import { replication, type StreamLogin, streamLoginOf, tryLogin } from '../../doctor/failover/stream-login.ts';
import type { Host } from '../../host/host-command.ts';
import type { Configured } from '../../host/host-settings.ts';
import { isLeftOut, nameFor, repointed, slotFor, type StreamSettings } from '../stream-settings.ts';
import { onPrimary, type Primary } from './primary.ts';

export interface Stream {
  readonly settings: StreamSettings;
  /** For pg_basebackup; null = the agent's roles. */
  readonly role: Credentials | null;
  /** Why a trial of that login has failed; null = it has not. */
  readonly refusal: string | null;
}

/**
 * The server keeps its own `primary_conninfo`. Without one it takes the first that the primary accepts: by the agent's replication
 * role, as the primary did while it was a standby, or by the agent's own role.
 */
export async function chooseStream(
  host: Host,
  primary: Primary,
  own: Configured | null,
  isCopied = false,
): Promise<Stream> {
  const { config, keys, work } = host;
  const { name: member } = config;
  const ownConninfo = own?.primary_conninfo ?? '';
  const naming = {
    member,
    conninfo: ownConninfo,
    clusterName: own?.cluster_name ?? '',
    isCopied,
    awaitedNames: primary.synchronousNames,
  };
  const name = nameFor(naming, keys);
  const slot = slotFor(member, name, own?.primary_slot_name ?? '', keys);
  const tried = (conninfo: string): Promise<Stream> =>
    withTrial(host, primary, { primary_conninfo: repointed(conninfo, primary.address, name), primary_slot_name: slot });
  if (ownConninfo !== '') return tried(ownConninfo);
  const { replication: replicationRole, credentials } = work.settings;
  const preferred = [replicationRole === null ? '' : conninfoFor(replicationRole), primary.conninfo];
  let first: Stream | null = null;
  for (const conninfo of preferred.filter((each) => each !== '')) {
    const stream = await tried(conninfo);
    if (stream.refusal === null) return stream;
    first ??= stream;
  }
  const last = await tried(conninfoFor(credentials));
  return last.refusal === null ? last : (first ?? last);
}

function conninfoFor({ user, password, passfile, ssl }: Credentials): string {
  const words = { user, password, passfile, ...sslOptions(ssl), sslpassword: ssl.keyPassword ?? null };
  return conninfoOf(new Map(Object.entries(words).flatMap(([name, value]) => (value === null ? [] : [[name, value]]))));
}

async function withTrial({ work, stop }: Host, primary: Primary, settings: StreamSettings): Promise<Stream> {
  const account: Account = work.user ?? (await ownAccount());
  let login: StreamLogin;
  try {
    login = streamLoginOf(settings.primary_conninfo, account, work.place.directory.root);
  } catch {
    // Only the server itself can try a login by a service file.
    return { settings, role: null, refusal: null };
  }
  const failure = await tryLogin(login, { ...primary.address, database: replication }, account, stop);
  const { user, password, ssl } = login;
  const passfile = (await exists(login.passfile)) ? login.passfile : null;
  return {
    settings,
    role: { user, password, passfile, ssl },
    refusal: failure === null ? null : describeError(failure),
  };
}

/** Null = the primary has no synchronous standbys, or this server can be one. */
export function asynchronousWarning({ primary_conninfo }: StreamSettings, primary: Primary): string | null {
  const name = settingsOf(primary_conninfo)?.get('application_name') ?? '';
  if (!isLeftOut(name, primary.synchronousNames)) return null;
  return `this standby is asynchronous: synchronous_standby_names on ${primary.name} does not list its application_name ${name}`;
}

/** From now on the primary keeps the WAL that the server needs. */
export function reserveSlot(host: Host, primary: Primary, name: string): Promise<void> {
  return onPrimary(host, primary.address, async (connection) => {
    const ask: Ask = (statement, signal) => connection.run(statement, signal);
    await dropInvalidated(ask, { name, type: 'physical' }, host.stop);
    await ask(createPhysicalSlot(name), host.stop).catch(unless(sqlstate.duplicateObject, null));
  });
}
