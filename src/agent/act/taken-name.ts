import { connect } from 'node:net';
import type { Clock } from '../../base/clock.ts';
import { decodeMember } from '../../consul/codec/member.ts';
import { memberKey, type ScopeKeys } from '../../consul/keys.ts';
import type { ConsulPort } from '../../consul/port.ts';
import { answerWithin } from '../../consul/waiting.ts';
import { restAddressOf } from '../../domain/url.ts';
import { askMember } from '../../peer/member-rest.ts';
import type { Self } from '../../turn/view.ts';

/** Two agents with the same name would take each other's keys. The text is Patroni's, because its users search for it. */
export class TakenNameError extends Error {
  override readonly name = 'TakenNameError';

  constructor(member: string) {
    super(`Can't start; there is already a node named '${member}' running`);
  }
}

const limitMs = 3_000;

/**
 * Throws TakenNameError when another live agent uses this name: its member key exists, and its REST interface answers. Call it
 * before this agent's own interface listens. A key for this very server usually comes from an earlier run. But this may also be a
 * copy of the machine; then both agents would keep ending each other's session. Errors do not prevent the start: an agent that
 * later finds its name taken does nothing to its server (`isTakenByAnother`).
 */
export async function refuseTakenName(
  self: Pick<Self, 'name' | 'scope' | 'connUrl' | 'ha'>,
  keys: ScopeKeys,
  { consul, clock }: { readonly consul: Pick<ConsulPort, 'readPrefix'>; readonly clock: Clock },
): Promise<void> {
  const key = memberKey(keys, self.name);
  const never = new AbortController().signal;
  const read = await answerWithin(clock, limitMs, never, (signal) =>
    // The name stays out of the URL, where Consul 1.21.5 refuses spaces and most punctuation.
    consul.readPrefix(keys.membersPrefix, { index: 0, waitMs: limitMs, signal }),
  ).catch(() => null);
  const entry = read?.entries.find((one) => one.key === key);
  const member = entry?.session == null ? null : decodeMember(entry.value ?? '', () => undefined);
  if (member === null || member.apiUrl === null) return;
  const isOurs = member.connUrl === self.connUrl;
  // A key without slotkeeper's part is a Patroni's. With `ha: observe`, an agent for another server is only reported.
  if (isOurs ? member.extras === null : self.ha === 'observe') return;
  if (await (isOurs ? answersAs(self, member.apiUrl) : isListening(member.apiUrl))) throw new TakenNameError(self.name);
}

const anonymous = { credentials: null, insecure: true, caFile: null, certFile: null, keyFile: null, keyPassword: null };

/** Asks this agent's own address. A proxy may listen there, so only an answer with our name and scope counts. */
async function answersAs({ name, scope }: Pick<Self, 'name' | 'scope'>, apiUrl: string): Promise<boolean> {
  const asked = { method: 'GET', path: '/patroni', timeoutMs: limitMs } as const;
  try {
    const { text } = await askMember(anonymous, apiUrl, asked, new AbortController().signal);
    const { patroni } = JSON.parse(text) as {
      readonly patroni?: { readonly name?: unknown; readonly scope?: unknown };
    };
    return patroni?.name === name && patroni.scope === scope;
  } catch {
    return false;
  }
}

/** Only connects: a request might need a certificate that this agent does not have. */
function isListening(url: string): Promise<boolean> {
  const address = restAddressOf(url);
  if (address === null) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = connect({ ...address, timeout: limitMs });
    const end = (answers: boolean): void => {
      socket.destroy();
      resolve(answers);
    };
    socket.once('connect', () => end(true));
    socket.once('timeout', () => end(false));
    socket.once('error', () => end(false));
  });
}
