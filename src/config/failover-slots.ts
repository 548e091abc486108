import { defaultConfig } from '../domain/default-config.ts';
import type { FailoverSlotsConfig, SlotFilterTerm } from '../domain/config.ts';
import { slotNameFromMemberName } from '../domain/slot.ts';
import type { Field, Place } from './field.ts';
import {
  anything,
  bool,
  child,
  choice,
  described,
  describeValue,
  integer,
  list,
  object,
  optional,
  ownValue,
  isMap,
  refuse,
  setting,
  text,
  wrong,
} from './field.ts';
import { segment } from './names.ts';
import { parseSlotFilter } from './slot-filter.ts';

const defaults = defaultConfig.failoverSlots;

/** What the catalogs call a database or an output plugin: any text that fits into the type `name`. */
export const catalogName = (what: string): Field<string> => text(what, (it) => /^[^\p{Cc}]{1,63}$/u.test(it));

const slotFilterGrammar = 'terms name:x, name_like:x%, plugin:x, separated by commas; empty = no slot';

const slotFilter: Field<readonly SlotFilterTerm[]> = (value, place) => {
  if (typeof value !== 'string') return refuse(place, 'type', value, slotFilterGrammar);
  const { terms, mistakes } = parseSlotFilter(value);
  for (const note of mistakes) {
    place.report({ kind: 'value', path: place.path, found: describeValue(value), allowed: slotFilterGrammar, note });
  }
  return mistakes.length === 0 ? terms : wrong;
};

/** A list without duplicates. `read` returns what an entry stands for; two entries that stand for the same are a mistake. */
function distinct(
  entries: Field<readonly string[]>,
  read: (entry: string) => string,
  what: string,
): Field<readonly string[]> {
  return (value, place) => {
    const given = entries(value, place);
    if (given === wrong) return wrong;
    const seen = new Map<string, string>();
    let flawed = false;
    for (const [index, entry] of given.entries()) {
      const before = seen.get(read(entry));
      seen.set(read(entry), entry);
      if (before === undefined) continue;
      flawed = true;
      const note = before === entry ? 'it is listed twice' : `it is the same as "${before}"`;
      refuseWithNote(child(place, String(index)), entry, what, note);
    }
    return flawed ? wrong : given;
  };
}

function refuseWithNote(place: Place, value: unknown, allowed: string, note: string): typeof wrong {
  place.report({ kind: 'value', path: place.path, found: describeValue(value), allowed, note });
  return wrong;
}

const templateDatabases = distinct(
  list(catalogName('the name of a database'), 'a list of database names'),
  (name) => name,
  'each database once',
);

const standbyNames = 'all, or names of members or of their physical slots, as a list or a comma-separated string';

/** A member and its physical slot are the same to the gate: it waits for slots. */
const namedStandbys = distinct(
  list(segment('a member or a physical slot'), standbyNames),
  slotNameFromMemberName,
  'each standby once',
);

/** pg_failover_slots takes one text, and an empty one as "no gate"; so does this. */
const standbySlotNames: Field<FailoverSlotsConfig['standbySlotNames']> = (value, place) => {
  const names: unknown = typeof value === 'string' ? value.split(',').map((name) => name.trim()) : value;
  if (!Array.isArray(names)) return refuse(place, 'type', value, standbyNames);
  if (names.every((name) => name === '')) return null;
  if (!names.includes('all')) return namedStandbys(names, place);
  return names.length === 1 ? 'all' : refuseWithNote(place, value, standbyNames, 'all cannot be combined with names');
};

const fields = object(
  {
    // Read together with the key `slots`.
    slots: setting('additional declared slots, which Patroni does not see when slotkeeper runs beside it', anything, {
      allowed: 'an object: slot name → {database, plugin}',
      fallback: null,
    }),
    method: setting(
      'how slots are copied to standbys; `auto` chooses the best method for each slot, `native` also sets `failover` on slots that lack it',
      optional(choice('auto', 'file_copy', 'template', 'native'), defaults.method),
    ),
    restart: setting(
      'whether a standby may be restarted to copy a slot',
      optional(choice('allow', 'never'), defaults.restart),
      {
        fallback:
          '`allow` below 16, with `method: file_copy`, and with `ha: manage` unless `method` is `template`; else `never`. Unless it is set, a restart waits while it would stop commits for long',
      },
    ),
    template_databases: setting(
      'databases in which slots will be created later; each standby creates its template slot in advance',
      optional(templateDatabases, defaults.templateDatabases),
      { allowed: 'a list of databases' },
    ),
    synchronize_slot_names: setting(
      'also protect undeclared slots that match; empty = none',
      optional(slotFilter, defaults.synchronizeSlotNames),
      { allowed: slotFilterGrammar, fallback: '`name_like:%` on 16 and later, empty below' },
    ),
    drop_extra_slots: setting(
      'drop copies on standbys that are no longer protected',
      optional(bool, defaults.dropExtraSlots),
    ),
    standby_slot_names: setting(
      'standbys that must have a change before consumers receive it; none = consumers do not wait',
      optional(standbySlotNames, defaults.standbySlotNames),
      { allowed: standbyNames },
    ),
    standby_slots_min_confirmed: setting(
      'how many of them must have a change first; -1 = all that are in service',
      optional(integer(-1, 100), defaults.standbySlotsMinConfirmed),
    ),
    standby_slots_max_lag: setting(
      'the lag in bytes above which a standby is considered out of service',
      optional(integer(0, Number.MAX_SAFE_INTEGER), defaults.standbySlotsMaxLagBytes),
    ),
    standby_slots_grace: setting(
      'seconds after which consumers stop waiting for a failed or lagging standby; -1 = never',
      optional(integer(-1, 86_400), defaults.standbySlotsGraceSeconds),
    ),
    move_idle_slots: setting(
      'advance the slots of disconnected consumers past WAL that has no changes for them, so that they can be copied to standbys',
      optional(bool, defaults.moveIdleSlots),
    ),
    removal_grace: setting(
      'seconds for which a slot stays protected when it disappears from the configuration without an explicit removal',
      optional(integer(0, 365 * 86_400), defaults.removalGraceSeconds),
    ),
    recreate_lost: setting(
      'recreate a lost slot automatically, and record the loss in `slot_history`',
      optional(bool, defaults.recreateLost),
    ),
  },
  'refuse',
);

/** The section `failover_slots` of the cluster configuration, which only slotkeeper has. Absent = all defaults. */
export const failoverSlots: Field<FailoverSlotsConfig> = described((value, place) => {
  const read = fields(value ?? {}, place);
  if (read === wrong) return wrong;
  const names = read.standby_slot_names;
  // The gate would wait forever for standbys that are not named.
  if (Array.isArray(names) && read.standby_slots_min_confirmed > names.length) {
    const wanted = isMap(value) ? ownValue(value, 'standby_slots_min_confirmed') : undefined;
    const allowed = `-1 to ${names.length}, the number of names in standby_slot_names`;
    return refuse(child(place, 'standby_slots_min_confirmed'), 'value', wanted, allowed);
  }
  return {
    synchronizeSlotNames: read.synchronize_slot_names,
    dropExtraSlots: read.drop_extra_slots,
    restart: read.restart,
    method: read.method,
    templateDatabases: read.template_databases,
    standbySlotNames: names,
    standbySlotsMinConfirmed: read.standby_slots_min_confirmed,
    standbySlotsMaxLagBytes: read.standby_slots_max_lag,
    standbySlotsGraceSeconds: read.standby_slots_grace,
    moveIdleSlots: read.move_idle_slots,
    recreateLost: read.recreate_lost,
    removalGraceSeconds: read.removal_grace,
  };
}, fields.about ?? {});
