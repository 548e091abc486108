import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { decodeDynamicConfig } from '../../../src/config/dynamic.ts';
import { setInConfig } from '../../../src/config/patch.ts';
import { readYaml } from '../../../src/config/yaml-document.ts';
import { wordsOf } from '../../../src/domain/hints/hint.ts';
import { example } from '../../../src/domain/hints/steps.ts';
import { runbookDocument } from '../../../src/report/manual/runbook.ts';

const source = new URL('../../../src/', import.meta.url);

/** Every change of the configuration that a problem or the runbook advises, as it is typed; what only a running agent knows is left out. */
const advised = new Set(
  [
    ...readdirSync(source, { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => readFileSync(new URL(name, source), 'utf8')),
    ...Object.values(example).map((define) => wordsOf(define())),
    runbookDocument(),
  ]
    .flatMap((text) => [...text.matchAll(/slotkeeper edit-config --set ('[^'`]+'|[^\s'`\\]+)/g)])
    .map(([, setting = '']) =>
      setting.replaceAll("'", '').replaceAll(/<(?:name|host|slot|database|plugin)>|\$\{name\}/g, 'orders'),
    )
    .filter((setting) => !/\$\{|<\w+>/.test(setting)),
);

test.each([...advised])('the configuration takes %s', (setting) => {
  const [path = '', ...value] = setting.split('=');
  const document = readYaml(value.join('='));
  expect(document).not.toHaveProperty('problems');
  const config = setInConfig({}, path, 'problems' in document ? null : document.value);
  expect(decodeDynamicConfig(JSON.stringify(config), 'manage').problems).toEqual([]);
});

test('there are some', () => {
  expect(advised.size).toBeGreaterThan(10);
});
