import {
  type ConfigDocument,
  holdsAnything,
  namesSourceCluster,
  type NoDocument,
  parseConfigDocument,
  readConfigDocument,
} from '../domain/config-document.ts';
import type { DecodedConfig, DynamicConfig, Ha, LeadConfig, SlotMatcher } from '../domain/config.ts';
import { defaultConfig } from '../domain/default-config.ts';
import { step } from '../domain/hints/steps.ts';
import type { Problem } from '../domain/problem.ts';
import { mostSlots } from '../domain/slot-limit.ts';
import { type DeclaredSlot, isInternalSlotName, slotNamePattern } from '../domain/slot.ts';
import { isTemplateName } from '../domain/template.ts';
import { slotFields } from '../domain/slot-key.ts';
import { slotsBesidePatroni } from './beside-patroni.ts';
import { excusedInCluster } from './excuses.ts';
import { catalogName, failoverSlots } from './failover-slots.ts';
import {
  type About,
  bool,
  child,
  choice,
  described,
  describeValue,
  type Field,
  type Finding,
  isAbsent,
  isMap,
  list,
  object,
  optional,
  ownValue,
  type Place,
  refuse,
  setting,
  text,
  unsupported,
  wrong,
} from './field.ts';
import { hasOnlySlots, invalidSlotNames, slotEntryOf, withLastGoodSlots } from './invalid-slots.ts';
import { areHarmless, issuesOf, withMissedSlots } from './issues.ts';
import { withEarlierValues } from './later-checks.ts';
import { leadSettings, observedLead } from './lead.ts';
import { withLostPromises } from './lost-promises.ts';
import { misplacedFinding, type MisplacedKey, misplacedKeys, withMisplacedValues } from './misplaced-keys.ts';
import { reportUnknownKeys, withLastGoodValues } from './misspelled-keys.ts';
import { reservedSlotName } from './names.ts';
import { asksForPatroniGate, patroniGateKey, reportLostGate } from './patroni-gate.ts';
import { pathText, problemsOf, type Wording } from './problems.ts';
import { readPublications } from './publications.ts';
import { readTimes, timeSettings } from './times.ts';
import { withoutMeaning } from './tolerance.ts';
import { reportFalseStrings } from './truthy-switches.ts';

/**
 * Who reads: an agent with its setting `ha`, or a reader that does not know the agents' setting (null), such as a
 * command. `beside`: a Patroni uses the same configuration. Some settings count only where slotkeeper leads. With
 * `observe` mistakes in them are ignored; if `ha` is not known, mistakes in them are warnings.
 */
export type Reader = Ha | null;

/** Ends the text of such a warning. */
export const onlyForLeading = ' (with ha: manage)';

interface Examined {
  readonly config: DynamicConfig | typeof wrong;
  readonly findings: readonly Finding[];
  /** What was found in the settings for leading, by a reader that does not know whether they are used. */
  readonly advice: readonly Finding[];
  readonly misplaced: readonly MisplacedKey[];
}

function examine(document: ConfigDocument, reader: Reader): Examined {
  const findings: Finding[] = [];
  const place: Place = { path: [], secret: false, report: (finding) => findings.push(finding) };
  const advice: Finding[] = [];
  const lead =
    reader === null ? leadSettings(document, { ...place, report: (finding) => advice.push(finding) }) : wrong;
  const config =
    reader === 'manage'
      ? clusterConfig(document, place)
      : withLead(readConfig(document, place), lead === wrong ? observedLead(document, reader !== 'observe') : lead);
  checkKeys(document, place, reader);
  reportFalseStrings(document, place);
  const misplaced = misplacedKeys(document, settingPaths(reader), ['slots', ...olderSlotKeys]);
  for (const key of misplaced) place.report(misplacedFinding(key));
  return { config, findings: reader === 'manage' ? withLostPromises(document, findings) : findings, advice, misplaced };
}

/** Everything that is wrong in a cluster configuration, or has no effect. */
export function findingsIn(document: ConfigDocument, reader: Reader): readonly Finding[] {
  return examine(document, reader).findings;
}

/**
 * Reads the value of the key `config`, or the text of `patroni.dynamic.json`: Patroni's dynamic configuration as JSON,
 * with slotkeeper's own parts. All mistakes are listed. Those that an earlier release did not notice are mostly warnings
 * (`excuses.ts`). If the valid text `lastGood` is given, such a setting keeps its value from there, and so does one whose key is
 * misspelled. An invalid slot entry is an error that leaves the other settings usable.
 */
export function decodeDynamicConfig(raw: string, reader: Reader = null, lastGood?: string): DecodedConfig {
  const read = readConfigDocument(raw);
  if ('error' in read) return wholly(read);
  const { document } = read;

  const { config, misplaced, ...found } = examine(document, reader);
  const tolerated = withoutMeaning(document, found.findings, lastGood);
  const { findings, invalid } = excusedInCluster(
    document,
    withMissedSlots(document, tolerated.findings),
    reader === 'manage' ? reader : 'observe',
    lastGood,
  );
  const { advice } = found;
  const excused = [...tolerated.invalid, ...invalid, ...excusedInCluster(document, advice, 'manage').invalid];
  const warnings = problemsOf(advice, wording).map((problem): Problem => ({
    ...problem,
    severity: 'warning',
    what: `${problem.what}${onlyForLeading}`,
  }));
  const problems = [...problemsOf(findings, wording), ...warnings];
  const report =
    problems.length === 0
      ? { problems }
      : { problems, issues: issuesOf(findings), isHarmless: areHarmless([...findings, ...advice]) };
  const misspelled = findings.filter(({ kind }) => kind === 'unknown_key');
  const invalidSlots = invalidSlotNames(findings);
  if (misspelled.length + misplaced.length + invalidSlots.size + excused.length > 0 && lastGood !== undefined) {
    const earlier = parseConfigDocument(lastGood);
    const corrected = withMisplacedValues(withLastGoodValues(document, earlier, findings), earlier, misplaced);
    return { ...decodeCorrected(withEarlierValues(corrected, excused, earlier), earlier, reader), ...report };
  }
  if (excused.length > 0)
    return {
      config: decodeDynamicConfig(JSON.stringify(withEarlierValues(document, excused)), reader).config,
      ...report,
    };
  if (config === wrong || misspelled.some((it) => slotEntryOf(it) === null) || affectsOthers(document, invalidSlots))
    return { config: null, ...report };
  const slots = new Map([...config.slots].filter(([name]) => !invalidSlots.has(name)));
  const usable = invalidSlots.size === 0 ? config : { ...config, slots, invalidSlots };
  const own = new Set(Object.keys(ownSlots(document) ?? {}));
  return { config: reader === 'beside' ? slotsBesidePatroni(usable, own) : usable, ...report };
}

/** Slots whose entries are still invalid keep their last good declarations. */
function decodeCorrected(document: ConfigDocument, lastGood: unknown, reader: Reader): DecodedConfig {
  const decode = (text: string): DecodedConfig => ({ ...decodeDynamicConfig(text, reader), text });
  const decoded = decode(JSON.stringify(document));
  const invalid = decoded.config?.invalidSlots;
  return invalid === undefined ? decoded : decode(JSON.stringify(withLastGoodSlots(document, lastGood, invalid)));
}

/**
 * Whether other settings would revert to their defaults by accident: an invalid "slot" is a setting that was indented too far, or
 * the document has nothing valid to apply.
 */
function affectsOthers(document: ConfigDocument, invalidSlots: ReadonlySet<string>): boolean {
  if (invalidSlots.size === 0) return false;
  const hidesSetting = settingPaths('manage').some((path) => invalidSlots.has(path.at(-1) ?? ''));
  return hidesSetting || hasOnlySlots(document, invalidSlots);
}

/**
 * Reads a configuration that has been in force as it is: a saved copy, or a cluster's first one. A misspelled key in it had no
 * effect, and has none now.
 */
export function decodeEstablishedConfig(raw: string, reader: Reader): DecodedConfig {
  return decodeDynamicConfig(raw, reader, raw);
}

const olderSlotKeys: readonly string[] = ['permanent_replication_slots', 'permanent_slots'];
/** Settings of Patroni that slotkeeper does not implement. */
const patroniKeys: readonly string[] = ['primary_race_backoff', 'synchronous_cross_site'];

/** The settings that this reader uses, at the top level and in its sections. */
function settingPaths(reader: Reader): readonly (readonly string[])[] {
  const shape = { ...clusterSettings.shape, ...(reader === 'manage' ? leadSettings.about?.shape : {}) };
  const namesIn = (fields: About['shape']): readonly string[] =>
    Object.keys(fields ?? {}).map((key) => key.replace('.<name>', ''));
  const inSection = (section: string): readonly string[][] =>
    namesIn(shape[section]?.about?.shape).map((key) => [section, key]);
  return [...namesIn(shape).map((key) => [key]), ...inSection('postgresql'), ...inSection('failover_slots')];
}

/** Checks the top-level keys and those of declared slots. Other sections check their own. */
function checkKeys(document: Readonly<Record<string, unknown>>, place: Place, reader: Reader): void {
  const topLevel = (of: Reader): readonly string[] => [
    ...settingPaths(of)
      .filter((path) => path.length === 1)
      .flat(),
    ...olderSlotKeys,
  ];
  const [common, all] = [topLevel(null), topLevel('manage')];
  if (reader === 'manage') {
    reportUnknownKeys(document, place, [...all, patroniGateKey], all);
    reportLostGate(document, place);
  } else {
    reportUnknownKeys(document, place, [...all, ...patroniKeys, patroniGateKey], common);
  }
  const checkSlots = (slots: unknown, at: Place): void => {
    for (const [name, slot] of Object.entries(isMap(slots) ? slots : {}))
      if (isMap(slot)) reportUnknownKeys(slot, child(at, name), slotFields);
  };
  for (const key of ['slots', ...olderSlotKeys]) checkSlots(ownValue(document, key), child(place, key));
  checkSlots(ownSlots(document), child(child(place, 'failover_slots'), 'slots'));
}

/** `failover_slots.slots` as it is written there. */
function ownSlots(document: Readonly<Record<string, unknown>>): unknown {
  const section = ownValue(document, 'failover_slots');
  return isMap(section) ? ownValue(section, 'slots') : null;
}

/** `bootstrap.dcs` of an agent's file. */
export function bootstrapConfig(document: ConfigDocument, place: Place): DynamicConfig | typeof wrong {
  const findings: Finding[] = [];
  const config = clusterConfig(document, { ...place, path: [], report: (finding) => findings.push(finding) });
  for (const finding of findings) place.report({ ...finding, path: [...place.path, ...finding.path] });
  checkKeys(document, place, 'manage');
  reportFalseStrings(document, place);
  return affectsOthers(document, invalidSlotNames(findings)) ? wrong : config;
}

/** The whole configuration, for an agent that leads. */
function clusterConfig(document: Readonly<Record<string, unknown>>, place: Place): DynamicConfig | typeof wrong {
  const config = readConfig(document, place);
  const lead = leadSettings(document, place);
  return lead === wrong ? wrong : withLead(config, lead);
}

function withLead(config: Omit<DynamicConfig, 'lead'> | typeof wrong, lead: LeadConfig): DynamicConfig | typeof wrong {
  return config === wrong ? wrong : { ...config, lead };
}

/** Patroni takes every empty value in a matcher for "any"; an unknown key would make it match far too much. */
const anyText: Field<string | null> = (value, place) =>
  value === '' ? null : optional(text('a string'), null)(value, place);
const ignoreSlots = list(
  object(
    { name: anyText, type: optional(choice('logical', 'physical'), null), database: anyText, plugin: anyText },
    'refuse',
  ),
  'a list of objects with name, type, database or plugin',
);

/** Each slot of `slots` is read by `readSlot`. */
const declaredSlots = described<null>(() => null, {
  says: 'the slots that must survive a failover; `failover: true` marks one for the native synchronization of PostgreSQL 17 and later; a slot with `publications` is created once they exist',
  allowed: '{type: physical} or {type: logical, database, plugin}, also with failover: true and publications: [names]',
  fallback: null,
});

const pauseSetting = setting(
  'pause management: nothing is restarted or dropped, but settings are still applied',
  optional(bool, defaultConfig.pause),
);

const compactStatusSetting = setting(
  'with more than 100 logical slots, write `status` in format version 2, which is smaller but which releases before 0.3.0 cannot read',
  optional(bool, false),
);

const ignoreSlotsSetting = setting(
  'slots that slotkeeper ignores, unless they are declared',
  optional(ignoreSlots, []),
  { allowed: 'a list of {name, type, database, plugin}; an omitted field matches any value' },
);

/** The settings of the key `config`, for people who write it. */
export const clusterSettings: About = {
  shape: {
    ...timeSettings,
    pause: pauseSetting,
    compact_status: compactStatusSetting,
    'slots.<name>': declaredSlots,
    ignore_slots: ignoreSlotsSetting,
    failover_slots: failoverSlots,
  },
};

function readConfig(
  document: Readonly<Record<string, unknown>>,
  place: Place,
): Omit<DynamicConfig, 'lead'> | typeof wrong {
  const read = <T>(key: string, field: Field<T>): T | typeof wrong => field(ownValue(document, key), child(place, key));
  const times = readTimes(document, place);
  const pause = read('pause', pauseSetting);
  const isCompact = read('compact_status', compactStatusSetting);
  const slots = readSlots(document, place);
  const matchers = read('ignore_slots', ignoreSlotsSetting);
  const ours = read('failover_slots', failoverSlots);
  if (times === wrong || pause === wrong || slots === wrong || matchers === wrong || ours === wrong) return wrong;
  if (isCompact === wrong) return wrong;
  const format = isCompact ? { compactStatus: isCompact } : {};
  return {
    ...times,
    ...format,
    ...(asksForPatroniGate(document) ? { patroniKeepsGate: true } : {}),
    pause,
    slots,
    ignoreSlots: matchers.map(matcherOf),
    failoverSlots: ours,
    patroni: null,
  };
}

function matcherOf(matcher: {
  readonly [K in keyof SlotMatcher]-?: Exclude<SlotMatcher[K], undefined> | null;
}): SlotMatcher {
  const { name, type, database, plugin } = matcher;
  return {
    ...(name === null ? {} : { name }),
    ...(type === null ? {} : { type }),
    ...(database === null ? {} : { database }),
    ...(plugin === null ? {} : { plugin }),
  };
}

/** The declared slots. Patroni reads the first of three keys that holds anything; the newest name is `slots`. */
function readSlots(
  document: Readonly<Record<string, unknown>>,
  place: Place,
): ReadonlyMap<string, DeclaredSlot> | typeof wrong {
  const key = olderSlotKeys.find((it) => holdsAnything(ownValue(document, it)));
  const shared = readSlotMap(document, ownValue(document, key ?? 'slots'), child(place, key ?? 'slots'));
  const own = readSlotMap(document, ownSlots(document), child(child(place, 'failover_slots'), 'slots'));
  if (shared === wrong || own === wrong) return wrong;
  const slots = new Map([...shared, ...own]);
  for (const [type, { length }] of Map.groupBy(slots.values(), (slot) => slot.type)) {
    if (length <= mostSlots) continue;
    const path = [...place.path, ...(own.size > shared.size ? ['failover_slots', 'slots'] : [key ?? 'slots'])];
    place.report({
      kind: 'value',
      path,
      found: `a set of ${length} ${type} slots`,
      allowed: `at most ${mostSlots} ${type} slots`,
    });
    return wrong;
  }
  return slots;
}

function readSlotMap(
  document: Readonly<Record<string, unknown>>,
  value: unknown,
  place: Place,
): ReadonlyMap<string, DeclaredSlot> | typeof wrong {
  if (!holdsAnything(value)) return new Map();
  if (!isMap(value)) return refuse(place, 'type', value, 'an object: slot name → {type, database, plugin}');
  const slots = new Map<string, DeclaredSlot>();
  for (const [name, declared] of Object.entries(value)) {
    const slot = readSlot(name, declared, child(place, name));
    if (isInternalSlotName(name)) {
      const allowed = 'any slot that PostgreSQL does not create itself';
      place.report({ kind: 'unused', path: child(place, name).path, found: null, allowed, isMissed: true });
    } else if (slot !== wrong && isMeantFor(document, declared)) slots.set(name, slot);
  }
  return slots;
}

function readSlot(name: string, value: unknown, place: Place): DeclaredSlot | typeof wrong {
  const named = isDeclarable(name, place);
  // Patroni takes any empty value, null, 0 and false too, for a physical slot.
  if (!holdsAnything(value)) return named ? { type: 'physical' } : wrong;
  if (!isMap(value))
    return refuse(place, 'type', value, 'an object with type, and for a logical slot database and plugin');
  const isLogical = ['database', 'plugin', 'failover'].some((key) => !isAbsent(ownValue(value, key)));
  const read = <T>(key: string, field: Field<T>): T | typeof wrong => field(ownValue(value, key), child(place, key));
  const type = read('type', optional(choice('logical', 'physical'), isLogical ? 'logical' : 'physical'));
  const clusterType = read('cluster_type', optional(choice('primary', 'standby'), null));
  if (type === wrong) return wrong;
  if (type === 'physical') {
    const failover = read('failover', unsupported('only a logical slot can have failover'));
    return named && clusterType !== wrong && failover !== wrong ? { type } : wrong;
  }
  const database = read('database', catalogName('the database of the logical slot'));
  const plugin = read('plugin', catalogName('the output plugin of the logical slot'));
  const failover = read('failover', optional(bool, false));
  const publications = readPublications(ownValue(value, 'publications'), child(place, 'publications'));
  if (!named || clusterType === wrong || database === wrong || plugin === wrong || failover === wrong) return wrong;
  if (publications === wrong) return wrong;
  const awaited = publications.length === 0 ? {} : { publications };
  return { type, database, plugin, ...(failover ? { failover } : {}), ...awaited };
}

function isDeclarable(name: string, place: Place): boolean {
  const isReserved = isTemplateName(name);
  if (slotNamePattern.test(name) && !isReserved) return true;
  place.report({
    kind: 'value',
    path: place.path,
    found: describeValue(name),
    allowed: 'a slot name: 1 to 63 lower-case letters, digits and underscores',
    ...(isReserved ? { note: reservedSlotName } : {}),
  });
  return false;
}

/** `cluster_type`: a slot can be for this cluster only while it is, or is not, a standby cluster. */
function isMeantFor(document: Readonly<Record<string, unknown>>, slot: unknown): boolean {
  return !isMap(slot) || ownValue(slot, 'cluster_type') !== (namesSourceCluster(document) ? 'primary' : 'standby');
}

const wording: Wording = {
  place: (path) => `cluster configuration: ${pathText(path)}`,
  fix: ({ kind, path, allowed, meant, isMissed, replacement }) => {
    if (replacement !== undefined) return step.correctSetting(replacement.path, replacement.value);
    // Removing a misspelled or misplaced key would put the default in the place of the setting that was meant.
    if (meant !== undefined || isMissed === true) return '`slotkeeper edit-config`';
    // --set has no way to quote a part of a path.
    if (!path.every((part) => /^[A-Za-z0-9_-]+$/.test(part))) return '`slotkeeper edit-config`';
    const value = kind === 'adjusted' ? allowed : kind === 'unknown_key' || kind === 'unused' ? 'null' : null;
    return value === null ? '`slotkeeper edit-config`' : step.correctSetting(path.join('.'), value);
  },
};

function wholly({ code, error, issue }: NoDocument): DecodedConfig {
  const what = `the cluster configuration ${error}`;
  return {
    config: null,
    problems: [{ code, severity: 'error', what, fix: '`slotkeeper edit-config`' }],
    issues: [issue],
  };
}
