// What the documents show and the hosts of test:docs do not do, each with the reason. Anything else is done.

/** Pages whose commands are typed, in this order. */
export const played = [
  'README.md',
  'docs/install.md',
  'docs/install-options.md',
  'docs/slots.md',
  'docs/alerts.md',
  'docs/slot-reference.md',
  'docs/commands.md',
  'docs/configuration.md',
  'docs/monitoring.md',
  'docs/consumers.md',
  'docs/guarantees.md',
] as const;

export const notPlayed: Readonly<Record<string, string>> = {
  'docs/runbook.md': 'each command is for a problem that these hosts do not have: test/suites/hints',
  'docs/observe-a-cluster.md': 'it begins without agents: test/suites/firstday/observe.test.ts',
  'docs/failover.md': 'the primary stays up: test/cluster/manual-failover.test.ts',
  'docs/observe-to-manage.md': 'the other pages need ha: observe: test/suites/firstday/to-manage.test.ts',
  'docs/other-failover-tools.md': 'there is no other tool: test/suites/adoption',
  'docs/versions.md': 'it only names commands',
  'docs/beside-patroni.md': 'there is no Patroni: test/suites/patroni/beside.test.ts',
  'docs/instead-of-patroni.md': 'there is no Patroni: test/suites/adoption/patroni.test.ts',
  'docs/instead-of-pg-failover-slots.md': 'there is no such extension',
  'docs/differences-from-patroni.md': 'there is no Patroni: test/suites/patroni/configuration.test.ts',
  'docs/backups.md': 'there is neither an archive nor a backup: test/unit/commands/backup-info.test.ts',
  'docs/upgrade-postgresql.md': 'nothing leads, and there is no newer PostgreSQL: test/suites/majors/upgrade.test.ts',
  'docs/manage-a-cluster.md': 'nothing leads: test/integration/cli/operator.test.ts',
  'docs/remove.md': 'the other pages need the agents: test/cluster/remove.test.ts',
  'docs/lease.md': 'nothing leads: test/cluster/lease.test.ts',

  'docs/drill.md': 'it needs a standby and traffic: test/suites/drill/broken.test.ts',
  'docs/systemd.md': 'nothing leads: test/suites/hosts/long/package.test.ts',
  'docs/ansible.md': 'for a clone of this repository: test/suites/hosts/long/role.test.ts',

  'docs/containers-and-nomad.md': 'there is no container engine: test/suites/containers',
  'docs/restart-postgresql.md': 'nothing leads: test/cluster/restart.test.ts',
  'docs/security.md': 'there are no certificates: test/cluster/rotation.test.ts',
  'docs/data-directory.md': 'nothing leads: test/cluster/former-primary.test.ts',
  'docs/upgrade-slotkeeper.md': 'there is no older release: test/suites/upgrade/rolling.test.ts',
  'docs/sizing-and-limits.md': 'there are few slots: test/cluster/many-slots.test.ts',
  'docs/README.md': 'it has no commands',
  'docs/settings.md': 'it only names commands',
  'docs/operate.md': 'it has only links',
  'docs/formats.md': 'it has only links',
  'docs/rest-api.md': 'it has no commands',
  'docs/how-it-works.md': 'it only names commands',
  'docs/faq.md': 'it only names commands',
  'docs/tutorial.md': 'it makes its own cluster: test/suites/network/tutorial.test.ts',
  'docs/switchover-and-failover.md':
    'the primary stays up: manual-failover.test.ts, promote.test.ts and handover.test.ts in test/cluster',
  'docs/standby-cluster.md': 'there is one site: test/cluster/long/lost-site.test.ts',
  'docs/glossary.md': 'it only names commands',
  'docs/benchmarks.md': 'for a clone of this repository',
};

const notRun: readonly (readonly [command: RegExp, why: string])[] = [
  [/^npm /, 'for a clone of this repository: CI runs them, and the packages are made before these tests'],
  [/> docs\//, 'for a clone of this repository'],
  [/^apt install \.\/slotkeeper/, 'the same file in another folder'],
  [/^dnf /, "for Red Hat's family; test:packages installs the .rpm"],
  [/^(?:check_patroni|patronictl|pg_autoctl) /, 'programs of others'],
  [/^slotkeeper restore-slots /, 'there is no restored backup: restore-slots.test.ts'],
  [/^slotkeeper drill\b/, 'commands are typed on the primary: suites/drill'],
  [/^slotkeeper recreate-slot\b/, 'no slot is lost here: lost-changes.test.ts'],
  [/acknowledged?[-_]loss /, 'no gap is recorded here: lost-changes.test.ts'],
  [/^slotkeeper remove /, 'agents run here: flush-remove.test.ts'],
  [/^slotkeeper promote(?: |$)/, 'the primary stays up: promote.test.ts'],
  [/^slotkeeper (?:demote|rejoin)(?: |$)/, 'the primary stays up: hosts/long/role-commands.test.ts'],
  [/^slotkeeper agent <file>/, 'the unit runs it; managed.test.ts leads a cluster by that option'],
  [/^slotkeeper agent --replace$/, 'it needs ha: manage, as in managed.test.ts'],
  [/^slotkeeper (?:failover|switchover|reinit|restart|resume)\b/, 'nothing leads here: operator.test.ts'],
  [/^(?:slotkeeper (?:connect|query)|consul kv (?:get|put|delete))$/, 'only named, without what it needs'],
  [/ slotkeeper-connect$/, 'it needs a file of the reader: hosts/long/role-commands.test.ts'],
  [/^slotkeeper subscriptions /, 'there is no subscriber: subscriptions.test.ts'],
  [/@config\.json$/, 'a file of the reader'],
  [/^slotkeeper init .*--token-file /, 'Consul has no ACLs here: init-token.test.ts'],
  [/ --replace (?:config\.yml|FILE)$/, 'no configuration was deleted here: slot-keys.test.ts'],
  [/^slotkeeper (?:promote|demote)-cluster\b/, 'there is one site: lost-site.test.ts'],
  [/^slotkeeper forget-member\b/, 'no member is missing here'],
  [/^consul (?:force-leave|services deregister)\b/, 'every host and agent runs here: consul-health.test.ts'],
];

const notAnswers: readonly (readonly [text: RegExp, why: string])[] = [
  [/^\s*restapi:/, "a part of the agent's file"],
  [/^\s*scrape_configs:/, "a file of Prometheus'"],
  [
    /^\s*If the primary .*; slot\s+orders survives\.\s+Health: OK\s+The primary, node1, is down/,
    'an earlier page has removed that slot, and the primary stays up',
  ],
  [/^\s*Cloning node2 /, 'nothing is cloned'],
  [/^\s*\S+ \S+ UTC: \w+ took over /, 'the primary stays up'],
  [/^\s*CREATE SUBSCRIPTION/, 'SQL, which test:consumers runs'],
];

/** Why a command of a page is not run; undefined = it is. */
export function whyNotRun(command: string): string | undefined {
  return notRun.find(([pattern]) => pattern.test(command))?.[1];
}

/** Why a block of a page is not what a command prints; undefined = it is. */
export function whyNotAnAnswer(lines: readonly string[]): string | undefined {
  return notAnswers.find(([pattern]) => pattern.test(lines.join('\n')))?.[1];
}

const words: readonly (readonly [placeholder: string, word: string])[] = [
  ['<member>', 'node2'],
  ['<code>', 'no_leader'],
  ['CODE', 'no_leader'],
  ['<namespace>/<scope>', 'service/shop'],
  ['<name>', 'node2'],
  ['<host>', '10.0.0.9'],
];

/** What somebody types who reads such a placeholder. */
export function wordsFor(command: string): string {
  return words.reduce((text, [placeholder, word]) => text.replaceAll(placeholder, word), command);
}
