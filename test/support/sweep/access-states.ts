// States of the roles and of pg_hba.conf.

import { hbaLines, writeHba } from './pair.ts';
import type { Side, State } from './state.ts';
import { database } from './traffic.ts';

const roles = { consumer: 'cdc', agent: 'keeper', standby: 'replicator' };

/** Roles are replicated, so these hold on both members. Sessions that are open continue. */
const roleChanges: Readonly<Record<string, (role: string) => string>> = {
  nologin: (role) => `alter role ${role} nologin`,
  noreplication: (role) => `alter role ${role} noreplication`,
  nosuperuser: (role) => `alter role ${role} nosuperuser`,
  expired: (role) => `alter role ${role} valid until '2000-01-01'`,
  'no-connections': (role) => `alter role ${role} connection limit 0`,
  'no-password': (role) => `alter role ${role} password null`,
  renamed: (role) => `alter role ${role} rename to renamed`,
  'read-only': (role) => `alter role ${role} set default_transaction_read_only = on`,
};

/** These change nothing: only the agent is a superuser, and only the consumer has a password. */
const unchanged = /^role\/((consumer|standby)\/nosuperuser|(agent|standby)\/no-password)$/;

function statementState(name: string, statement: string): State {
  return { name, apply: ({ primary }) => primary.query(statement).then(() => undefined) };
}

export const roleStates: readonly State[] = [
  ...Object.entries(roles).flatMap(([user, role]) =>
    Object.entries(roleChanges).map(([change, sql]) => statementState(`role/${user}/${change}`, sql(role))),
  ),
  statementState('role/consumer/no-connect-privilege', `revoke connect on database ${database} from public`),
].filter(({ name }) => !unchanged.test(name));

/** Each field of the consumer's line is changed so that it no longer admits the consumer, and so that it still does. */
const consumerLines: Readonly<Record<string, string>> = {
  'type-hostssl': hbaLines.consumer.replace('host', 'hostssl'),
  'type-hostnossl': hbaLines.consumer.replace('host', 'hostnossl'),
  'database-other': hbaLines.consumer.replace(database, 'postgres'),
  'database-replication': hbaLines.consumer.replace(database, 'replication'),
  'database-all': hbaLines.consumer.replace(database, 'all'),
  'role-other': hbaLines.consumer.replace('cdc', 'replicator'),
  'role-group': hbaLines.consumer.replace('cdc', '+readers'),
  'address-other': hbaLines.consumer.replace('127.0.0.1/32', '127.0.0.2/32'),
  'address-samehost': hbaLines.consumer.replace('127.0.0.1/32', 'samehost'),
  'address-network': hbaLines.consumer.replace('127.0.0.1/32', '127.0.0.0 255.0.0.0'),
  'method-reject': hbaLines.consumer.replace('scram-sha-256', 'reject'),
  'method-md5': hbaLines.consumer.replace('scram-sha-256', 'md5'),
  'rejected-earlier': `host all cdc all reject\n${hbaLines.consumer}`,
  'syntax-error': `${hbaLines.consumer}\nnonsense`,
};

function hbaState(side: Side, name: string, changed: Partial<typeof hbaLines>): State {
  return {
    name: `hba/${side}/${name}`,
    isCentral: side === 'standby' && name === 'consumer-removed',
    apply: async (pair) => {
      await writeHba(pair[side], Object.values({ ...hbaLines, ...changed }));
      await pair[side].query('select pg_reload_conf()');
    },
  };
}

export const hbaStates: readonly State[] = [
  ...(['standby', 'primary'] as const).flatMap((side) =>
    Object.keys(roles).map((user) => hbaState(side, `${user}-removed`, { [user]: '' })),
  ),
  ...Object.entries(consumerLines).map(([name, consumer]) => hbaState('standby', `consumer-${name}`, { consumer })),
  {
    name: 'hba/standby/consumer-removed-without-reload',
    apply: ({ standby }) => writeHba(standby, Object.values({ ...hbaLines, consumer: '' })),
  },
];
