// Messages and installed alert rules of a release outlive it, so the pages that they name must stay in the packages.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { copyManual } from '../../../scripts/package/manual.ts';
import { anchorsOf } from '../../support/docs/links.ts';
import { releases } from '../../support/released/recording.ts';

const root = fileURLToPath(new URL('../../../', import.meta.url));
const git = (...args: readonly string[]): string =>
  execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 2 ** 26 });

/** The pages that the program, the packages and the samples of a commit name, with their anchors. Source comments are not printed. */
function linksPrintedBy(commit: string): readonly string[] {
  const places = ['src', 'scripts/package', 'deploy', 'consul', 'compose', 'docs', ':!*.md'];
  const lines = git('grep', '-hF', '.md', commit, '--', ...places).split('\n');
  const printed = lines.filter((line) => !/^\s*(?:\/\/|\/?\*)/.test(line)).join('\n');
  const links = printed.replaceAll('{{ end }}', '').match(/\b(?:docs|consul)\/[\w/-]+\.md(?:#[\w{-]+)?/g) ?? [];
  // One alert links to the entry of whichever code it is about.
  return [...new Set(links)].flatMap((link) => {
    const [page = '', anchor] = link.split('#');
    if (anchor !== '{{') return link;
    return [...git('show', `${commit}:${page}`).matchAll(/^### (\w+)$/gm)].map(([, code = '']) => `${page}#${code}`);
  });
}

let manual = '';
beforeAll(async () => {
  manual = await mkdtemp(join(tmpdir(), 'slotkeeper-test-'));
  await copyManual(root, manual);
});
afterAll(() => rm(manual, { recursive: true }));

test.each([...releases, 'HEAD'])('the packaged manual has every page and heading that %s prints', (commit) => {
  const broken = linksPrintedBy(commit).filter((link) => {
    const [page = '', anchor] = link.split('#');
    const file = join(manual, page);
    return !existsSync(file) || (anchor !== undefined && !anchorsOf(file).includes(anchor));
  });
  expect(broken).toEqual([]);
});

test('the links of alert rules and of the package are found', () => {
  expect(linksPrintedBy('459f414f')).toEqual(
    expect.arrayContaining(['docs/operate.md#no_leader', 'docs/operate.md#wal_not_archived', 'docs/formats.md']),
  );
});
