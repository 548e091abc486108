import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { settingsDocument } from '../../../src/commands/reference/settings.ts';
import { decodeAgentConfig } from '../../../src/config/agent.ts';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { failoverSlots } from '../../../src/config/failover-slots.ts';
import { leadSettings } from '../../../src/config/lead.ts';
import { type Setting, settingsOfCluster, settingsOfFile } from '../../../src/config/settings.ts';

const declared = settingsOfCluster();
const decode = (document: object) => decodeDynamicConfig(JSON.stringify(document), 'manage');

test('the document has the settings as they are declared', async () => {
  const written = await readFile(new URL('../../../docs/settings.md', import.meta.url), 'utf8');
  // slotkeeper settings --markdown > docs/settings.md
  expect(written).toBe(settingsDocument());
});

test('every setting says what it is for', () => {
  const names = declared.map(({ name }) => name);
  const ours = Object.keys(failoverSlots.about?.shape ?? {}).map((key) => `failover_slots.${key}`);
  const sections = ['postgresql', 'standby_cluster'];
  const leading = Object.keys(leadSettings.about?.shape ?? {}).filter((key) => !sections.includes(key));
  expect(ours).toContain('failover_slots.method');
  expect(leading).toContain('synchronous_mode');
  expect([...ours, ...leading].filter((name) => !names.includes(name))).toEqual([]);
});

/** Their default depends on the server's version, and is said in words. */
const inWords = ['failover_slots.restart', 'failover_slots.synchronize_slot_names'];

test.for(declared.filter(({ name, fallback }) => fallback !== null && !inWords.includes(name)))(
  '$name holds what its default says where it is absent',
  ({ name, fallback }) => {
    const document = name.split('.').reduceRight<unknown>((inner, key) => ({ [key]: inner }), fallback) as object;
    const { config, problems } = decode(document);
    expect(problems).toEqual([]);
    expect(config).toEqual(decode({}).config);
  },
);

const file = {
  scope: 'shop',
  name: 'node1',
  ha: 'manage',
  consul: { host: '127.0.0.1:8500' },
  postgresql: { data_dir: '/data' },
  bootstrap: {},
};

/** The file with one more setting, as JSON, which is YAML, too. */
function fileWith(name: string, value: unknown): string {
  const document = structuredClone(file) as Record<string, unknown>;
  const keys = name.split('.');
  let at = document;
  for (const key of keys.slice(0, -1)) at = (at[key] ??= {}) as Record<string, unknown>;
  at[keys.at(-1)!] = value;
  return JSON.stringify(document);
}

const inFile = settingsOfFile();
const isValue = (fallback: Setting['fallback']): boolean => fallback !== null && !/[ `[]|^found/.test(String(fallback));

/** Only a limit that is written down applies to a standby's idle connections too. */
const meansMoreIfSet = 'postgresql.connection_limit';

test.for(
  inFile.filter(({ name, fallback }) => isValue(fallback) && !Object.hasOwn(file, name) && name !== meansMoreIfSet),
)('the file: $name holds what its default says where it is absent', ({ name, fallback }) => {
  const read = decodeAgentConfig(fileWith(name, fallback), {});
  expect(read).toMatchObject({ config: expect.anything() as unknown });
  expect(read).toEqual(decodeAgentConfig(JSON.stringify(file), {}));
});

test('a setting says whether it is secret, counts from the start only, and has a variable', () => {
  const find = (name: string) => inFile.find((setting) => setting.name === name);
  expect(find('consul.token')).toMatchObject({ isSecret: true, needsRestart: false, variable: 'PATRONI_CONSUL_TOKEN' });
  expect(find('postgresql.data_dir')).toMatchObject({ isSecret: false, needsRestart: true });
  expect(find('watchdog.mode')).toMatchObject({ isForLeading: true, needsRestart: true, variable: null });
  expect(find('ha')).toMatchObject({ variable: 'SLOTKEEPER_HA', needsRestart: true });
});
