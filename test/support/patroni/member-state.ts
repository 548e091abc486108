import { expect } from 'vitest';
import type { Difference } from '../../../src/commands/doctor/takeover/difference.ts';
import { settingsOf } from '../../../src/postgres/connection/conninfo.ts';
import type { SandboxMember } from '../../sandbox/cluster.ts';

/** What a takeover could change on a member, as PostgreSQL and Consul's catalog report it. */
export interface MemberState {
  /** By kind, name and part, as in a `Difference`. */
  readonly values: Readonly<Record<string, string>>;
  readonly rules: readonly string[];
}

interface CatalogEntry {
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly Tags: readonly string[] | null;
    readonly Address: string;
    readonly Port: number;
    readonly EnableTagOverride: boolean;
  };
  readonly Checks: readonly { readonly CheckID: string; readonly ServiceID: string }[];
}

const keyOf = (kind: string, name: string, part: string | null = null): string =>
  [kind, name, part ?? []].flat().join(' ');

/** Either standby may be the synchronous one after a restart. */
function comparable(name: string, value: string): string {
  if (name === 'synchronous_standby_names') return value.replace(/beta|gamma/, 'standby');
  const tags = value.split(', ');
  if (!name.startsWith('test/') || !tags.includes('sync')) return value;
  return ['async', ...tags.filter((tag) => tag !== 'sync')].sort().join(', ');
}

/** PostgreSQL computes the internal settings from the others. */
const settingsQuery = `select name, setting from pg_settings where context <> 'internal'`;
const rulesQuery = `
select concat_ws(' ', type, array_to_string(database, ','), array_to_string(user_name, ','), address, netmask, auth_method, error) as rule
from pg_hba_file_rules order by line_number`;

export async function memberState({ name: member, server, consul }: SandboxMember): Promise<MemberState> {
  const values: Record<string, string> = {};
  for (const { name, setting } of await server.query<{ name: string; setting: string }>(settingsQuery)) {
    if (name !== 'primary_conninfo') values[keyOf('setting', name)] = comparable(name, setting);
    else for (const [word, value] of settingsOf(setting) ?? []) values[keyOf('setting', name, word)] = value;
  }
  const read = async <T>(path: string): Promise<T> => JSON.parse(await consul.request('GET', `/v1/${path}`)) as T;
  for (const service of Object.keys(await read<object>('catalog/services'))) {
    for (const { Service, Checks } of await read<readonly CatalogEntry[]>(`health/service/${service}`)) {
      if (!Service.ID.endsWith(`/${member}`)) continue;
      const checks = Checks.filter(({ ServiceID }) => ServiceID === Service.ID).map(({ CheckID }) => CheckID);
      const parts = {
        name: Service.Service,
        tags: [...(Service.Tags ?? [])].sort().join(', '),
        address: Service.Address,
        port: String(Service.Port),
        checks: checks.sort().join(', '),
        enable_tag_override: Service.EnableTagOverride ? 'true' : '',
      };
      for (const [part, value] of Object.entries(parts))
        if (value !== '') values[keyOf('service', Service.ID, part)] = comparable(Service.ID, value);
    }
  }
  for (const { Node } of await read<readonly { readonly Node: string }[]>('catalog/nodes'))
    if (Node === `slotkeeper:test:${member}`) values[keyOf('node', Node)] = 'registered for sessions';
  const rules = await server.query<{ rule: string }>(rulesQuery);
  return { values, rules: rules.map(({ rule }) => rule) };
}

/** The state that the preview promises. Rules must be written as `pg_hba_file_rules` shows them, and be added at the end. */
export function previewedState(before: MemberState, differences: readonly Difference[]): MemberState {
  const values = new Map(Object.entries(before.values));
  let { rules } = before;
  for (const { kind, name, part, from, to } of differences) {
    const key = keyOf(kind, name, part);
    if (kind === 'authentication') {
      rules = [...rules.filter((rule) => rule !== from), ...(to === null ? [] : [to])];
    } else if (kind !== 'script' && kind !== 'configuration') {
      expect(values.get(key) ?? null, key).toBe(from === null ? null : comparable(name, from));
      if (to === null) values.delete(key);
      else values.set(key, comparable(name, to));
    }
  }
  return { values: Object.fromEntries(values), rules };
}
