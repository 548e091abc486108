import { type ConfigIssue, type ConfigStatus, keyStates, type KeyVerdict } from '../../domain/config-status.ts';
import { stamped } from '../../domain/stored-format.ts';
import {
  arrayField,
  type Complain,
  countField,
  describe,
  fieldOf,
  isObject,
  type Json,
  type JsonObject,
  objectField,
  parseJson,
  readMap,
  textField,
} from './reading.ts';
import { mapToJson, withoutNulls } from './writing.ts';

const anyCount = [0, Number.MAX_SAFE_INTEGER] as const;

/** The key `slotkeeper/config_status`. */
export function decodeConfigStatus(raw: string, complain: Complain): ConfigStatus | null {
  const allowed = 'an object with keys.config';
  const value = parseJson(raw, complain, allowed);
  if (value === undefined) return null;
  const listed = isObject(value) ? objectField(value, 'keys', complain) : null;
  const slotKeys = new Map(readMap(listed, 'keys', (entry, _name, place) => readVerdict(entry, complain, place)));
  const document = slotKeys.get('config');
  if (!isObject(value) || document === undefined) {
    complain('', describe(value), allowed);
    return null;
  }
  slotKeys.delete('config');
  const olderMembers = (arrayField(value, 'older_members', complain) ?? []).filter((name) => typeof name === 'string');
  return { document, slotKeys, olderMembers };
}

function readVerdict(entry: Json, complain: Complain, place: string): KeyVerdict | null {
  const state = isObject(entry) ? keyStates.find((known) => known === fieldOf(entry, 'state')) : undefined;
  if (!isObject(entry) || state === undefined) {
    complain(place, describe(entry), 'an object with a known state');
    return null;
  }
  const issues = (severity: ConfigIssue['severity']): readonly ConfigIssue[] =>
    (arrayField(entry, `${severity}s`, complain, place) ?? []).filter(isObject).map((issue) => {
      const path = textField(issue, 'path', complain, place);
      const line = countField(issue, 'line', anyCount, complain, place);
      const column = countField(issue, 'column', anyCount, complain, place);
      return {
        severity,
        message: textField(issue, 'message', complain, place) ?? '',
        ...(path === null ? {} : { path }),
        ...(line === null || column === null ? {} : { line, column }),
      };
    });
  const modifyIndex = countField(entry, 'modify_index', anyCount, complain, place) ?? 0;
  return { state, modifyIndex, issues: [...issues('error'), ...issues('warning')] };
}

export function encodeConfigStatus({ document, slotKeys, olderMembers }: ConfigStatus): string {
  const verdicts = new Map([['config', document], ...slotKeys]);
  return JSON.stringify(
    stamped('configStatus', {
      accepted: [...verdicts.values()].every(({ state }) => state === 'accepted' || state === 'never_written'),
      keys: mapToJson(verdicts, verdictToJson),
      ...(olderMembers.length === 0 ? {} : { older_members: olderMembers }),
    }),
  );
}

function verdictToJson({ state, modifyIndex, issues }: KeyVerdict): JsonObject {
  const listed = (wanted: ConfigIssue['severity']): Json => {
    const some = issues.filter(({ severity }) => severity === wanted);
    return some.length === 0
      ? null
      : some.map(({ path = null, line = null, column = null, message }) =>
          withoutNulls({ path, line, column, message }),
        );
  };
  return withoutNulls({ state, modify_index: modifyIndex, errors: listed('error'), warnings: listed('warning') });
}
