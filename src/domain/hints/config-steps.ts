// Steps that change the cluster's keys in Consul.

import { type Command, shell } from '../../base/command.ts';
import { anywhere, named, run } from './define.ts';

function editConfig(changes: readonly Command[]): Command {
  return { text: ['slotkeeper edit-config', ...changes.map((change) => `--set ${change.text}`)].join(' ') };
}

/** A scope that begins with a hyphen must come last. Null = that of the configuration file. */
export function inScope({ text }: Command, scope: string | null, options = ''): Command {
  if (scope === null) return { text: text + options };
  const word = shell` ${scope}`.text;
  return { text: scope.startsWith('-') ? text + options + word : text + word + options };
}

const ignoreLogical = 'ignore_slots+={type: logical}';
const restartRisk =
  'each standby restarts once for a slot that needs a file copy, as every slot does before PostgreSQL 16. Commits that need that standby wait meanwhile';
const aheadRisk = 'consumers can then get ahead of the next primary';

export const configSteps = named({
  /** `command`: as the leader has published it. */
  declareSlot: (
    command: string = editConfig([
      shell`${'slots.<slot>={"type":"logical","database":"<database>","plugin":"<plugin>"}'}`,
    ]).text,
    mayRestart: boolean = true,
  ) => run({ text: command }, anywhere, mayRestart ? restartRisk : null),
  declarePhysicalSlots: (slots: readonly string[] = ['<slot>']) =>
    run(editConfig(slots.map((slot) => shell`slots.${slot}.type=physical`)), anywhere),
  removeSlot: (slot: string = '<slot>') =>
    run(
      editConfig([shell`slots.${slot}=null`]),
      anywhere,
      'a slot that slotkeeper created is dropped with its undelivered changes',
    ),
  removeSlotKey: (key: string = '<namespace>/<scope>/config/slots/<slot>') =>
    run(shell`consul kv delete ${key}`, anywhere, 'a slot that slotkeeper created is dropped after its grace period'),
  /** `isDroppedByPatroni`: a copy that Patroni drops would cost another restart. */
  allowRestart: (isDroppedByPatroni: boolean = false) =>
    run(
      {
        text: `slotkeeper edit-config --set failover_slots.restart=allow${isDroppedByPatroni ? shell` --set ${ignoreLogical}`.text : ''}`,
      },
      anywhere,
      `${restartRisk}. Without postgresql.commands, a server that systemd started then runs outside its unit`,
    ),
  ignoreLogicalSlots: () => run(editConfig([shell`${ignoreLogical}`]), anywhere),
  stopIgnoringSlots: (changes: readonly string[] = ['ignore_slots-={type: logical}']) =>
    run(editConfig(changes.map((change) => shell`${change}`)), anywhere),
  useNativeMethod: () => run(shell`slotkeeper edit-config --set failover_slots.method=native`, anywhere),
  limitGateGrace: () =>
    run(shell`slotkeeper edit-config --set failover_slots.standby_slots_grace=10`, anywhere, aheadRisk),
  lowerGateCount: (count: number | string = '<count>') =>
    run(shell`slotkeeper edit-config --set failover_slots.standby_slots_min_confirmed=${count}`, anywhere, aheadRisk),
  endStrictMode: () =>
    run(
      shell`slotkeeper edit-config --set synchronous_mode_strict=false`,
      anywhere,
      'commits are acknowledged without a standby until you set it to true again',
    ),
  setTtl: (seconds: number | string = '<seconds>') => run(shell`slotkeeper edit-config --set ttl=${seconds}`, anywhere),
  correctSetting: (path: string = '<setting>', value: string = '<value>') =>
    run(shell`slotkeeper edit-config --set ${path}=${value}`, anywhere),
  /** Settings that only `ha: manage` reads. */
  configureManaged: (changes: readonly (readonly [string, string])[] = [['<setting>', '<value>']]) =>
    run(editConfig(changes.map(([path, value]) => shell`${path}=${value}`)), anywhere),
  replaceConfig: () =>
    run(
      shell`slotkeeper edit-config --replace FILE`,
      anywhere,
      'a slot that slotkeeper created and FILE omits is dropped after its grace period',
    ),
  pause: () => run(shell`slotkeeper pause --wait`, anywhere),
  resume: (scope: string | null = null) => run(inScope(shell`slotkeeper resume`, scope), anywhere),
  resumeUnguarded: () =>
    run(
      shell`slotkeeper resume`,
      anywhere,
      'a server that was promoted by hand is stopped, and its commits are lost unless you fail over to it before the last leader returns',
    ),
  forgetMember: (member: string = '<member>') =>
    run(shell`slotkeeper forget-member ${member}`, anywhere, 'no report mentions that member any longer'),
  forgetIdentity: (prefix: string = '<namespace>/<scope>/') =>
    run(
      shell`consul kv delete ${prefix}initialize`,
      anywhere,
      "the servers of the scope's former cluster are then refused",
    ),
  forgetNewerTimeline: (prefix: string = '<namespace>/<scope>/') =>
    run(shell`consul kv delete ${prefix}status`, anywhere, 'the commits of the later timeline are given up'),
});
