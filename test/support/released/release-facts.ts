// What a release understands besides settings, found by running or searching its code.

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Ability, Release } from '../../../src/commands/doctor/downgrade/release.ts';
import { settingsOfFile } from '../../../src/config/settings.ts';
import { slotNameFromMemberName } from '../../../src/domain/slot.ts';
import { storedFiles } from '../../../src/domain/stored-files.ts';
import { recordedConfigurations } from './configurations.ts';
import { exportsOf, isAccepted, readerModules, type Readers, type Reading } from './readers.ts';
import { variant } from './variants.ts';

interface Code extends Readers {
  loadAgentConfig(path: string, env: Readonly<Record<string, string>>): Promise<Reading>;
  scopeKeys(namespace: string, scope: string): Readonly<Record<string, string>>;
  placeOf(keys: object, path: string): { readonly kind: string } | null;
  slotNameFromMemberName(name: string): string;
  readonly formatVersions?: Readonly<Record<string, number>>;
}

const { text } = variant('file', 'manage', ['name'], 'alpha');

/** `folder`: a checkout of the release. */
export async function factsOf(folder: string): Promise<Omit<Release, 'commit' | 'settings'>> {
  const more = ['consul/keys.ts', 'domain/slot.ts', 'domain/stored-format.ts'];
  const code = await exportsOf<Code>(folder, [
    ...readerModules,
    ...more.filter((it) => existsSync(join(folder, 'src', it))),
  ]);
  const { version } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8')) as { version: string };
  const names = code.scopeKeys('service', 'shop');
  const kinds = [...Object.values(names), 'service/shop/members/a', 'service/shop/config/slots/a'].flatMap(
    (key) => code.placeOf(names, key)?.kind ?? [],
  );
  return {
    version,
    variables: variablesOf(code).join(' '),
    files: (await filesOf(folder)).join(' '),
    keys: [...new Set(kinds)].sort().join(' '),
    formats: Object.fromEntries(Object.entries(code.formatVersions ?? {}).filter(([, newest]) => newest > 1)),
    can: await abilitiesOf(code, folder),
  };
}

/** Those that change the result of reading a file. */
function variablesOf(code: Code): readonly string[] {
  const candidates = [
    ...settingsOfFile().flatMap(({ variable }) => variable ?? []),
    ...recordedConfigurations().flatMap((input) => (input.place === 'file' ? Object.keys(input.env) : [])),
    ...['ADDR', 'TOKEN', 'TOKEN_FILE', 'AUTH', 'SSL', 'SSL_VERIFY'].map((end) => `CONSUL_HTTP_${end}`),
    ...['CACERT', 'CAPATH', 'CLIENT_CERT', 'CLIENT_KEY', 'TLS_SERVER_NAME', 'NAMESPACE', 'PARTITION'].map(
      (end) => `CONSUL_${end}`,
    ),
  ];
  const resultWith = (env: Readonly<Record<string, string>>): string =>
    JSON.stringify(code.decodeAgentConfig(text, env), (key, value: unknown) => (key === 'unused' ? null : value));
  const plain = resultWith({});
  const isRead = (name: string): boolean =>
    ['xyzzy', '1', '"'].some((value) => resultWith({ [name]: value }) !== plain);
  return [...new Set(candidates)].filter(isRead).sort();
}

/** Those of today's stored files whose names occur in its source. */
async function filesOf(folder: string): Promise<readonly string[]> {
  const names = (await readdir(join(folder, 'src'), { recursive: true })).filter((name) => name.endsWith('.ts'));
  const source = (await Promise.all(names.map((name) => readFile(join(folder, 'src', name), 'utf8')))).join('\n');
  // A name may be put together from a template and a literal.
  const isJoined = (name: string, at: number): boolean =>
    source.includes(`${name.slice(0, at)}\${`) && source.includes(`'${name.slice(at)}'`);
  const occurs = (name: string): boolean =>
    source.includes(name) || [...name.matchAll(/\w[.-]/g)].some(({ index }) => isJoined(name, index + 2));
  return Object.entries(storedFiles)
    .flatMap(([key, { name }]) => (occurs(name) ? [key] : []))
    .sort();
}

async function abilitiesOf(code: Code, folder: string): Promise<readonly Ability[]> {
  const directory = join(folder, 'settings.d');
  await mkdir(directory);
  await writeFile(join(directory, 'a.yml'), text);
  const takes = (path: string, value: unknown): boolean =>
    isAccepted(code.decodeAgentConfig(variant('file', 'manage', path.split('.'), value).text, {}));
  const abilities: Readonly<Record<Ability, boolean>> = {
    read_directory: isAccepted(await code.loadAgentConfig(directory, {})),
    run_without_file: isAccepted(
      await code.loadAgentConfig(join(folder, 'absent.yml'), { PATRONI_CONFIGURATION: text }),
    ),
    read_loose_yaml: isAccepted(code.decodeAgentConfig(`${text}name: beta\n`, {})),
    spell_names_as_patroni: code.slotNameFromMemberName('db:1') === slotNameFromMemberName('db:1'),
    skip_byte_order_mark: isAccepted(code.decodeDynamicConfig('\uFEFF{}', 'observe')),
    read_line_blocks: takes('postgresql.pg_hba', [null, 'a\nb']),
    read_underscore_in_header: takes('restapi.http_extra_headers', { X_Site: 'a' }),
    skip_reserved_options: takes('postgresql.basebackup', { 'wal-method': 'stream' }),
    ignore_misspelled_keys: isAccepted(code.decodeDynamicConfig('{"loop_wiat": 10}', 'manage')),
    use_own_node_prefix: existsSync(join(folder, 'src/consul/session-node.ts')),
    commit_by_quorum: isAccepted(code.decodeDynamicConfig('{"synchronous_mode": "quorum"}', 'manage')),
    observe_removal_grace: isAccepted(code.decodeDynamicConfig('{"failover_slots": {"removal_grace": 600}}', 'manage')),
  };
  return (Object.keys(abilities) as Ability[]).filter((name) => abilities[name]);
}
