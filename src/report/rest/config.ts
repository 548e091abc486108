import { equal } from '../../base/equal.ts';
import { describeError } from '../../base/errors.ts';
import { isConfigLost, isOnDefaults } from '../../cluster/config.ts';
import { errorsOfChange } from '../../config/change-errors.ts';
import { decodeDynamicConfig } from '../../config/dynamic.ts';
import {
  isEmptyConfig,
  removalsWith,
  slotKeyObstacle,
  slotsRemovedBy,
  withoutNullDeclarations,
} from '../../config/slot-removal.ts';
import { removalsKeyBeside } from '../../consul/keys.ts';
import type { ConsulPort, TxnOperation } from '../../consul/port.ts';
import { removalOperations } from '../../consul/removals.ts';
import { json, refusal, type Answer, type AnswerContext } from '../http/answer.ts';
import { nothingRead } from './cluster.ts';
import {
  parseConfigDocument,
  patchConfigDocument,
  readConfigDocument,
  type ConfigDocument,
  writeObstacle,
} from '../../domain/config-document.ts';

/** Where the configuration is written. */
export interface ConfigStore {
  readonly consul: Pick<ConsulPort, 'transact'>;
  /** The full name of the key `config`. */
  readonly key: string;
  /** False = a leader writes a missing key, so PATCH may create it only if `config_status` says that it was never written. */
  readonly canBegin: boolean;
}

/** Writes are given up after this time, so that no client waits for a Consul that does not answer. */
const writeTimeoutMs = 10_000;

/** `GET /config`: the document as it is in Consul, even if it is not a valid configuration. */
export function answerConfig({ turn: { view } }: AnswerContext): Answer {
  const { keys } = view.consul;
  if (keys === null) return nothingRead();
  if (keys.config === null) {
    if (isOnDefaults(view.config)) return json(200, {});
    const lastGood = parseConfigDocument(view.configText);
    return refusal(
      502,
      'there is no cluster configuration in Consul',
      lastGood === null ? {} : { last_good: lastGood },
    );
  }
  const read = readConfigDocument(keys.configText ?? '');
  return 'error' in read ? refusal(502, `the cluster configuration in Consul ${read.error}`) : whole(read.document);
}

/** `PATCH /config`: merges the body into the configuration. 503 if there is none, although there should be. */
export async function patchConfig(store: ConfigStore, moment: AnswerContext, body: string): Promise<Answer> {
  const read = readConfigDocument(body);
  if ('error' in read) return invalidBody(read.error);
  const patch = read.document;
  const { view } = moment.turn;
  const { keys } = view.consul;
  if (keys === null) return nothingRead();
  const apply = (present: ConfigDocument | null): Promise<Answer> => {
    const nulled = slotsRemovedBy(present ?? {}, patch);
    const wanted = withoutNullDeclarations(patchConfigDocument(present ?? {}, patch), nulled, keys);
    return write(store, moment, present, wanted, nulled);
  };
  if (keys.config === null) {
    return view.configText === null && !isConfigLost(keys, !store.canBegin)
      ? apply(null)
      : refusal(
          503,
          'there is no cluster configuration in Consul; with ha: manage the leader restores a lost one, so try again, or PUT a complete one',
        );
  }
  const present = readConfigDocument(keys.configText ?? '');
  if ('error' in present)
    return refusal(503, `the cluster configuration in Consul ${present.error}; PUT a complete one`);
  return apply(present.document);
}

/** `PUT /config`: the body is the whole new configuration. */
export async function putConfig(store: ConfigStore, moment: AnswerContext, body: string): Promise<Answer> {
  const read = readConfigDocument(body);
  if ('error' in read) return invalidBody(read.error);
  const { document } = read;
  if (isEmptyConfig(document))
    return refusal(400, 'the body is empty, and a replacement needs at least one setting; nothing was written');
  const { keys } = moment.turn.view.consul;
  if (keys === null) return nothingRead();
  return write(store, moment, parseConfigDocument(keys.configText), document, []);
}

/**
 * Writes only a configuration without new errors, and only over the version that this agent has read. Otherwise
 * nothing is written: 400 with every mistake, 409 if the key has changed since, 503 if Consul does not answer.
 */
async function write(
  { consul, key }: ConfigStore,
  { turn: { view } }: AnswerContext,
  present: ConfigDocument | null,
  wanted: ConfigDocument,
  nulled: readonly string[],
): Promise<Answer> {
  const excess = writeObstacle(wanted);
  if (excess !== null) return refusal(413, `the new configuration ${excess}; nothing was written`);
  const value = JSON.stringify(wanted);
  const { config, problems } = decodeDynamicConfig(value, view.self.ha);
  const { keys } = view.consul;
  if (keys === null) return nothingRead();
  const obstacle = slotKeyObstacle(keys, key, { before: present ?? {}, after: wanted, decoded: config, nulled });
  if (obstacle !== null) return refusal(400, `nothing was written: ${obstacle}`);
  if (errorsOfChange(keys.configText, { config, problems }, view.self.ha).length > 0) {
    return refusal(400, 'the new configuration is invalid; nothing was written', {
      problems: problems.map(({ what }) => what),
    });
  }
  const removals = removalsWith(keys, config, nulled);
  if (!nulled.some((name) => removals.has(name)) && present !== null && equal(present, wanted)) return whole(wanted);
  const index = keys.config?.modifyIndex ?? null;
  const operations: readonly TxnOperation[] =
    index === null
      ? [
          { verb: 'check-not-exists', key },
          { verb: 'set', key, value },
        ]
      : [{ verb: 'cas', key, value, index }];
  try {
    const result = await consul.transact(
      [...operations, ...removalOperations(removalsKeyBeside(key), keys, removals)],
      AbortSignal.timeout(writeTimeoutMs),
    );
    return result.kind === 'done'
      ? whole(wanted)
      : refusal(409, 'the cluster configuration was changed concurrently; read it again and retry');
  } catch (error) {
    return refusal(503, `the cluster configuration could not be written: ${describeError(error)}`);
  }
}

function invalidBody(error: string): Answer {
  return refusal(400, `the body ${error}; nothing was written`);
}

function whole(document: Readonly<Record<string, unknown>>): Answer {
  return { ...json(200, document), isVerbatim: true };
}
