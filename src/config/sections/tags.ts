import type { Tags } from '../../domain/config.ts';
import { holdsAnything } from '../../domain/config-document.ts';
import { tagsFrom } from '../../domain/tags.ts';
import {
  anything,
  bool,
  child,
  described,
  describeValue,
  isAbsent,
  isMap,
  optional,
  ownValue,
  readInteger,
  refuse,
  setting,
} from '../field.ts';
import type { Field, Place } from '../field.ts';
import { looseInteger, tolerant } from '../tolerance.ts';

/** Flags, with the tag that says the same by a number. If both are given, the flag counts. */
const flags: Readonly<Record<string, string | null>> = {
  nofailover: 'failover_priority',
  nosync: 'sync_priority',
  clonefrom: null,
  noloadbalance: null,
  nostream: null,
};
const priorities = ['failover_priority', 'sync_priority'];

const about = (says: string, allowed: string, isForLeading = false): Field<null> =>
  setting(says, anything, { allowed, fallback: null, isForLeading });
const flagWords = 'true or false';
const priorityWords = 'a whole number; 0 or less: never';

const tagSettings = {
  nofailover: about('never becomes the leader', flagWords),
  nostream: about('does not stream; no logical slots on this member or those that stream from it', flagWords),
  replicatefrom: about('the member that this one streams from', 'the name of a member'),
  failover_priority: about('the standby with the highest value is preferred as the leader', priorityWords, true),
  nosync: about('never becomes a synchronous standby', flagWords, true),
  sync_priority: about('the standby with the highest value is preferred as a synchronous standby', priorityWords, true),
  clonefrom: about('new members are cloned from this one, if possible', flagWords, true),
  noloadbalance: about('`GET /replica` answers 503', flagWords),
};

/** Any tag may be set. Flags that are off are left out, as in Patroni, unless the corresponding priority is set. */
export const tagsSection: Field<Tags> = described(
  (value, place) => {
    if (isAbsent(value)) return tagsFrom({});
    if (!isMap(value)) return refuse(place, 'type', value, 'an object: tag → value');
    const raw: [string, unknown][] = [];
    for (const [tag, given] of Object.entries(value)) {
      const read = readTag(tag, given, child(place, tag));
      const priority = Object.hasOwn(flags, tag) ? (flags[tag] ?? null) : null;
      const answers = priority !== null && readInteger(ownValue(value, priority)) !== undefined;
      if (!Object.hasOwn(flags, tag) || read === true || (read === false && answers)) raw.push([tag, read]);
      if (answers) tellContradiction(tag, read === true, ownValue(value, priority), child(place, priority));
    }
    return tagsFrom(Object.fromEntries(raw));
  },
  { shape: { ...tagSettings, '<any other>': about('published unchanged in the member key', 'anything') } },
);

function readTag(tag: string, value: unknown, place: Place): unknown {
  // Patroni takes any other value that is not empty for true, except in `nostream`.
  if (Object.hasOwn(flags, tag))
    return tolerant(optional(bool, null), () => tag !== 'nostream' && holdsAnything(value))(value, place);
  if (isAbsent(value) || !priorities.includes(tag)) return value;
  return tolerant(givenPriority, () => looseInteger(value) ?? 1)(value, place);
}

/** As it was given: that is what Patroni publishes. */
const givenPriority: Field<unknown> = (value, place) =>
  readInteger(value) === undefined ? refuse(place, 'type', value, priorityWords) : value;

function tellContradiction(flag: string, isSet: boolean, priority: unknown, place: Place): void {
  const isNever = (readInteger(priority) ?? 1) <= 0;
  if (isSet === isNever) return;
  const note = `${flag} is ${String(isSet)}`;
  place.report({ kind: 'adjusted', path: place.path, found: describeValue(priority), allowed: flag, note });
}
