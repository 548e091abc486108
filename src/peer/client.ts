import { equal } from '../base/equal.ts';
import type { RestAccess } from '../config/sections/ctl.ts';
import type { Credential } from '../credentials/credential.ts';
import { rotating } from '../credentials/rotating.ts';
import { encodeFailsafeCall } from './failsafe-call.ts';
import { askMember, type MemberReply } from './member-rest.ts';
import type { Peers } from './port.ts';
import { peerTls } from './tls.ts';

/** A member that takes longer counts as not answering. The next attempt still falls into the same lease. */
const answerMs = 2_000;

/**
 * The other members, asked over HTTP or HTTPS as their keys say. Members are reloaded one at a time, so a member that refuses a
 * changed password is asked again with the previous one.
 */
export function createPeers(accessNow: () => RestAccess): Peers & Credential {
  const tls = rotating(() => peerTls(accessNow()));
  let newest = accessNow().credentials;
  let previous: RestAccess['credentials'] = null;
  const notePassword = (): void => {
    const { credentials } = accessNow();
    if (!equal(credentials, newest)) [previous, newest] = [newest, credentials];
  };
  return {
    refresh: () => {
      notePassword();
      return tls.refresh();
    },
    state: () => tls.state(),
    askFailsafe: async (member, apiUrl, call, signal) => {
      notePassword();
      const asked = { method: 'POST', path: '/failsafe', body: encodeFailsafeCall(call), timeoutMs: answerMs } as const;
      const ask = (credentials: RestAccess['credentials']): Promise<MemberReply> =>
        askMember({ ...accessNow(), credentials, tls }, apiUrl, { ...asked, member }, signal);
      const first = await ask(newest);
      const { status, text, headers } = first.status === 401 && previous !== null ? await ask(previous) : first;
      if (status !== 200 || text !== 'Accepted') return { kind: 'refused', why: `${status}: ${text.slice(0, 200)}` };
      const { lsn } = headers;
      return { kind: 'accepted', position: typeof lsn === 'string' && /^\d{1,19}$/.test(lsn) ? BigInt(lsn) : null };
    },
  };
}
