// The table of test suites. The task runner and vitest's projects are derived from it.

export interface Suite {
  readonly about: string;
  /** Relative to test/. Its subfolder long/ runs only with --long. */
  readonly folder: string;
  /** The files that plain `npm test` runs: patterns relative to the folder, without `.test.ts`. */
  readonly tour?: readonly string[];
  /** The files that CI runs. */
  readonly ci: readonly string[];
  /** The budget for the sum of those files on two cores, where several run at once. A run reports against it. */
  readonly ciSeconds: number;
  /** Set if the suite starts no Consul or PostgreSQL. */
  readonly serverless?: true;
  /** The default limit for one test. */
  readonly timeoutMinutes: number;
  /** Debian packages that it needs. CI installs them. */
  readonly needs?: readonly string[];
  /** Further packages for the files that CI does not run. The release check installs them. */
  readonly alsoNeeds?: readonly string[];
  /** Our own packages, which are built first. */
  readonly packages?: readonly ('deb' | 'rpm')[];
  /** A vitest reporter that summarizes a run of the whole suite. */
  readonly reporter?: string;
}

const all = ['**/*'];

const allExcept = (...names: readonly string[]): readonly string[] => [`**/!(${names.join('|')})`];

export const suites: Readonly<Record<string, Suite>> = {
  unit: {
    about: 'single modules',
    folder: 'unit',
    tour: all,
    ci: all,
    serverless: true,
    ciSeconds: 100,
    timeoutMinutes: 1,
  },
  sim: {
    about: 'simulated clusters, and mutants that the simulator must catch',
    folder: 'sim',
    tour: ['!(mutants|slot-harm)', 'lead/{lease,log,models}'],
    ci: allExcept('causes', 'mutants', 'scenes'),
    serverless: true,
    ciSeconds: 420,
    timeoutMinutes: 2,
  },
  model: {
    about: 'an exhaustive check of the lease protocol',
    folder: 'suites/model',
    ci: allExcept('lease'),
    serverless: true,
    ciSeconds: 50,
    timeoutMinutes: 2,
    needs: ['spin', 'gcc', 'libc6-dev'],
  },
  integration: {
    about: 'adapters and commands against one Consul or PostgreSQL',
    folder: 'integration',
    tour: ['consul/*', 'servers', 'postgres/{connection,control,look,native,settings,slots,template}'],
    ci: allExcept('managed-layout', 'tls-matrix'),
    ciSeconds: 1_550,
    timeoutMinutes: 2,
    needs: ['openssl', 'systemd'],
  },
  cluster: {
    about: 'whole clusters on loopback',
    folder: 'cluster',
    tour: ['failovers'],
    ci: allExcept(
      'broken-leader',
      'changed-password',
      'comparison',
      'connect',
      'consul-restarts',
      'deleted-wal',
      'first-start',
      'former-primary',
      'idle-slots',
      'incarnation',
      'invalidated-member-slot',
      'left-behind',
      'manual-failover',
      'many-slots',
      'newer-formats',
      'no-stream',
      'patroni-takeover',
      'pause',
      'promotion-without-login',
      'reinit',
      'reports',
      'restart',
      'rewound-standby',
      'services',
      'slot-removal',
      'stress',
      'switchback',
    ),
    ciSeconds: 2_250,
    timeoutMinutes: 3,
    needs: ['git', 'openssl', 'python3-pip'],
  },
  network: {
    about: 'clusters in network namespaces, with silent packet loss (root)',
    folder: 'suites/network',
    ci: ['apart'],
    ciSeconds: 90,
    timeoutMinutes: 10,
    needs: ['iproute2', 'nftables'],
  },
  differential: {
    about: 'the decoded output of every ready copy against that of the original slot',
    folder: 'suites/differential',
    ci: all,
    ciSeconds: 60,
    timeoutMinutes: 5,
  },
  drill: {
    about: 'slotkeeper drill, on sound slots and on broken ones',
    folder: 'suites/drill',
    ci: ['broken'],
    ciSeconds: 60,
    timeoutMinutes: 3,
  },
  sweep: {
    about: "the verdict against a real failover, in states from PostgreSQL's settings and files (root for full disks)",
    folder: 'suites/sweep',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 10,
  },
  firstday: {
    about: "the manual's first steps on existing clusters, with ACLs and Consul's own tools",
    folder: 'suites/firstday',
    ci: ['observe'],
    ciSeconds: 150,
    timeoutMinutes: 5,
    needs: ['python3-pip'],
  },
  hints: {
    about: 'every step of a hint, followed as it is printed',
    folder: 'suites/hints',
    ci: allExcept('awaited-standby'),
    ciSeconds: 800,
    timeoutMinutes: 3,
    needs: ['python3-pip'],
    alsoNeeds: ['git'],
  },
  cases: {
    about: "servers in Debian's layout",
    folder: 'suites/cases',
    ci: ['tls'],
    ciSeconds: 20,
    timeoutMinutes: 5,
  },
  patroni: {
    about: 'beside Patroni, and in one cluster with it',
    folder: 'suites/patroni',
    ci: ['beside', 'configuration', 'lagging-standby'],
    ciSeconds: 140,
    timeoutMinutes: 10,
    needs: ['python3-pip'],
  },
  adoption: {
    about: 'from Patroni and back under load; beside repmgr and pg_auto_failover',
    folder: 'suites/adoption',
    ci: ['patroni'],
    alsoNeeds: ['postgresql-15-repmgr', 'pg-auto-failover-cli', 'postgresql-15-auto-failover'],
    ciSeconds: 100,
    timeoutMinutes: 5,
    needs: ['python3-pip'],
  },
  consumers: {
    about: 'the consumer recipes through failovers',
    folder: 'suites/consumers',
    needs: ['maven', 'default-jdk-headless'],
    alsoNeeds: ['debootstrap'],
    ci: all,
    ciSeconds: 100,
    timeoutMinutes: 5,
  },
  backups: {
    about: 'restores by pgBackRest and Barman',
    folder: 'suites/backups',
    ci: all,
    ciSeconds: 150,
    timeoutMinutes: 5,
  },
  upgrade: {
    about: 'a rolling upgrade from the last release, and back',
    folder: 'suites/upgrade',
    ci: allExcept('status-format'),
    ciSeconds: 80,
    timeoutMinutes: 5,
    needs: ['git'],
  },
  majors: {
    about: 'major upgrades of PostgreSQL',
    folder: 'suites/majors',
    ci: ['upgrade', 'observed'],
    ciSeconds: 190,
    timeoutMinutes: 5,
  },
  events: {
    about: 'what each event costs a consumer',
    folder: 'suites/events',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 5,
  },
  faults: {
    about: "every fault in every phase of a cluster's life (hours)",
    folder: 'suites/faults',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 10,
    reporter: './scripts/faults-report.js',
  },
  page: {
    about: 'the web page in Chromium',
    folder: 'suites/page',
    ci: allExcept('incidents', 'observed'),
    ciSeconds: 200,
    timeoutMinutes: 2,
    needs: ['chromium'],
  },
  install: {
    about: 'a cluster installed from the tarball, on the Node.js that the packages ship',
    folder: 'suites/install',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 10,
  },
  containers: {
    about: 'the Compose cluster, and the image as a sidecar (Docker, or root)',
    folder: 'suites/containers',
    ci: all,
    ciSeconds: 180,
    timeoutMinutes: 15,
    needs: ['iproute2', 'iptables'],
    alsoNeeds: ['debootstrap', 'python3-pip'],
    packages: ['deb'],
  },
  packages: {
    about: 'the .deb and the .rpm in fresh roots (root)',
    folder: 'suites/packages',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 10,
    needs: ['debootstrap', 'rpm'],
    packages: ['deb', 'rpm'],
  },
  hosts: {
    about: 'the .deb, the Ansible role and the Nomad job on booted hosts with systemd (root)',
    folder: 'suites/hosts',
    ci: all,
    ciSeconds: 220,
    timeoutMinutes: 20,
    // The hosts run this machine's packages.
    needs: [
      'ansible-core',
      'python3-apt',
      'postgresql-15',
      'systemd',
      'systemd-sysv',
      'dbus',
      'iproute2',
      'libatomic1',
    ],
    alsoNeeds: ['ansible-lint', 'lintian', 'polkitd', 'procps'],
    packages: ['deb'],
  },
  docs: {
    about: 'every command in the manual, on fresh hosts (root)',
    folder: 'suites/docs',
    ci: [],
    ciSeconds: 0,
    timeoutMinutes: 10,
    needs: ['debootstrap'],
    packages: ['deb'],
  },
};
