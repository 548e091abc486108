import type { ConsulPort } from '../../consul/port.ts';
import { readConfigDocument } from '../../domain/config-document.ts';
import type { Upstream } from '../../domain/lead.ts';
import type { AgentRequest } from '../../domain/request.ts';
import { refusal, type Answer } from '../http/answer.ts';
import type { Following } from './following.ts';

/** Requests to Consul are given up after this time, so that no client waits for a Consul that does not answer. */
export const writeTimeoutMs = 10_000;

/** What the commands of operators work on (`ha: manage`). */
export interface CommandTools {
  readonly consul: Pick<ConsulPort, 'transact'>;
  /** The full name of the key `failover`. */
  readonly failoverKey: string;
  /** Hands a request to the agent's loop; its id is given by `nextId`. */
  readonly ask: (request: AgentRequest) => void;
  readonly nextId: () => number;
  /** Why the data here could not be replaced by a copy of `source`; null = no obstacle is known. */
  readonly copyObstacle?: (source: Upstream) => Promise<string | null>;
  readonly following: Following;
}

/** Patroni answers a command with a sentence; its tools print it, and scripts look for it. */
export function sentence(status: number, text: string): Answer {
  return { status, body: text, contentType: 'text/plain; charset=utf-8' };
}

export type Command =
  | { readonly kind: 'command'; readonly fields: Readonly<Record<string, unknown>> }
  | { readonly kind: 'refused'; readonly answer: Answer };

/** The body of a command: an object. `isOptional`: an empty body counts as an empty object; otherwise the object must have a field. */
export function readCommand(body: string, isOptional: boolean): Command {
  if (body.trim() === '' && isOptional) return { kind: 'command', fields: {} };
  const read = readConfigDocument(body);
  if ('document' in read && (isOptional || Object.keys(read.document).length > 0))
    return { kind: 'command', fields: read.document };
  return { kind: 'refused', answer: refusal(400, `the body ${'error' in read ? read.error : 'is an empty object'}`) };
}

/** True and false in every form that Patroni takes; anything else is false. */
export function isTrue(value: unknown): boolean {
  return ['true', 'on', 'yes', '1'].includes(String(value).toLowerCase());
}
