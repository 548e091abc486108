import type { MissingMember } from '../../cluster/roster.ts';
import { parseUrl } from '../../domain/url.ts';

/** A missing member in JSON. It is never among `members`, where clients expect only those that are in Consul. */
export interface MissingMemberJson {
  readonly name: string;
  readonly host: string | null;
  readonly port: number | null;
  /** ISO 8601; null = unknown. */
  readonly last_seen: string | null;
}

export function missingToJson({ name, connUrl, lastSeenWallMs }: MissingMember): MissingMemberJson {
  const address = parseUrl(connUrl ?? '');
  const lastSeen = lastSeenWallMs === null ? null : new Date(lastSeenWallMs).toISOString();
  return { name, host: address?.host ?? null, port: address?.port ?? null, last_seen: lastSeen };
}
