import type { MemberExtras } from '../../domain/cluster.ts';
import { type Heard, heardKinds, type StoppedData } from '../../domain/server-evidence.ts';
import {
  type Complain,
  countField,
  flagField,
  describe,
  type JsonObject,
  lsnField,
  objectField,
  readMap,
  textField,
  timelineField,
} from './reading.ts';
import { mapToJson, optionalLsnToJson, withoutNulls } from './writing.ts';

type Evidence = Pick<MemberExtras, 'heard' | 'stoppedData' | 'absentSlots' | 'isUnpolled'>;

/** `heard`, `stopped_data`, `absent_slots` and `unpolled` in slotkeeper's part of a member key. */
export function readEvidence(extras: JsonObject, complain: Complain): Evidence {
  const heard = readMap(objectField(extras, 'heard', complain, 'slotkeeper'), 'slotkeeper.heard', (value, _, place) => {
    const kind: Heard | undefined = heardKinds.find((each) => each === value);
    if (kind === undefined) complain(place, describe(value), `one of ${heardKinds.join(', ')}`);
    return kind ?? null;
  });
  const stoppedData = readStoppedData(objectField(extras, 'stopped_data', complain, 'slotkeeper'), complain);
  const absentSlots = countField(extras, 'absent_slots', [0, Number.MAX_SAFE_INTEGER], complain, 'slotkeeper');
  return {
    ...(heard.size === 0 ? {} : { heard }),
    ...(stoppedData === null ? {} : { stoppedData }),
    ...(absentSlots === null ? {} : { absentSlots }),
    ...(flagField(extras, 'unpolled', complain, 'slotkeeper') === true ? { isUnpolled: true } : {}),
  };
}

function readStoppedData(object: JsonObject | null, complain: Complain): StoppedData | null {
  if (object === null) return null;
  const place = 'slotkeeper.stopped_data';
  const role = textField(object, 'role', complain, place);
  if (role !== 'primary' && role !== 'standby' && role !== 'none') {
    complain(place, 'incomplete', 'an object whose role is primary, standby or none');
    return null;
  }
  return {
    role: role === 'none' ? null : role,
    systemIdentifier: textField(object, 'system_identifier', complain, place),
    timeline: timelineField(object, 'timeline', complain, place),
    end: lsnField(object, 'end', complain, place),
  };
}

export function evidenceToJson({ heard, stoppedData, absentSlots, isUnpolled }: Evidence): JsonObject {
  return withoutNulls({
    heard: heard === undefined ? null : mapToJson(heard, (kind) => kind),
    stopped_data: stoppedData === undefined ? null : stoppedDataToJson(stoppedData),
    absent_slots: absentSlots ?? null,
    unpolled: isUnpolled ?? null,
  });
}

function stoppedDataToJson({ role, systemIdentifier, timeline, end }: StoppedData): JsonObject {
  return withoutNulls({
    role: role ?? 'none',
    system_identifier: systemIdentifier,
    timeline,
    end: optionalLsnToJson(end),
  });
}
