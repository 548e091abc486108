// The lines of the table of the situations.

import type { Figure } from '../results.ts';
import type { Section } from '../sections.ts';
import { situationContenderNames, situationContenders } from './contenders.ts';

type Entry = readonly [title: string, figure: Figure, kind: Section['kind']];

const failover: readonly Entry[] = [
  ['rows missed', 'missing', 'count'],
  ['the loss is reported', 'reported', 'answer'],
];
const ahead: readonly Entry[] = [...failover, ['rows received that the new primary lacks', 'phantom', 'count']];
const survival: readonly Entry[] = [
  ['the slot survives', 'survived', 'answer'],
  ['the loss is reported', 'reported', 'answer'],
  ['until the standby has a usable copy, s', 'copy', 'measure'],
];

function section(row: string, title: string, entries: readonly Entry[]): Section {
  const withMonitor = situationContenderNames.filter((name) => situationContenders[name].keeper !== 'native');
  const lines = entries.map(([text, figure, kind]) => ({
    title: text,
    figure,
    kind,
    rows: [row],
    contenders: figure === 'alerted' || figure === 'alert' ? withMonitor : situationContenderNames,
  }));
  return { title, kind: 'count', isCharted: false, lines };
}

export const situationSections: readonly Section[] = [
  section('consumer-ahead', 'The primary dies while the consumer is ahead', ahead),
  section('consumer-ahead-sync', 'The same with synchronous replication', ahead),
  section('standby-down', 'The standby is down', [
    ['the consumer receives rows meanwhile', 'resumed', 'answer'],
    ['longest stall of the consumer, s', 'stall', 'measure'],
  ]),
  section('standby-rebuilt', 'The standby is rebuilt while the consumer is offline', survival),
  section('default-slot', 'The consumer creates its slot with default options', survival),
  section('invalidated', "The standby's copy is invalidated", [
    ['`pg_replication_slots` shows it at once', 'inCatalog', 'answer'],
    ["the tool's own monitoring reports it", 'alerted', 'answer'],
    ['until that report, s', 'alert', 'measure'],
    ['until the copy is usable again, s', 'copy', 'measure'],
  ]),
];
