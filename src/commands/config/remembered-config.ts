import { equal } from '../../base/equal.ts';
import { primariesIn } from '../../cluster/members.ts';
import { isMap } from '../../config/field.ts';
import type { RestAccess } from '../../config/sections/ctl.ts';
import { leaderName, type ClusterKeys } from '../../domain/cluster.ts';
import type { ConfigDocument } from '../../domain/config-document.ts';
import { askMember } from '../../peer/member-rest.ts';

const answerTimeoutMs = 3_000;

export interface RememberedConfig {
  readonly member: string;
  readonly document: ConfigDocument;
  /** The members that remember another one. An agent that was cut off may have missed a change. */
  readonly differing: readonly string[];
}

/** The last good value of a deleted key `config`, preferably the leader's or a primary's. Null = no agent that answers knows it. Never rejects. */
export async function rememberedConfig(
  keys: ClusterKeys,
  rest: RestAccess,
  signal: AbortSignal,
): Promise<RememberedConfig | null> {
  const answers = [...keys.members].map(async ([member, { value }]) => {
    const document = value?.apiUrl == null ? null : await lastGoodAt(value.apiUrl, rest, signal);
    return document === null ? [] : [{ member, document }];
  });
  const known = (await Promise.all(answers)).flat();
  const [best] = [leaderName(keys), ...primariesIn(keys), known[0]?.member].flatMap((name) =>
    known.filter(({ member }) => member === name),
  );
  if (best === undefined) return null;
  return {
    ...best,
    differing: known.filter(({ document }) => !equal(document, best.document)).map(({ member }) => member),
  };
}

async function lastGoodAt(apiUrl: string, rest: RestAccess, signal: AbortSignal): Promise<ConfigDocument | null> {
  try {
    const asked = { method: 'GET', path: '/config', timeoutMs: answerTimeoutMs } as const;
    const { status, text } = await askMember({ ...rest, credentials: null }, apiUrl, asked, signal);
    const body: unknown = JSON.parse(text);
    return status === 502 && isMap(body) && isMap(body['last_good']) ? body['last_good'] : null;
  } catch {
    return null;
  }
}
