import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The relative links of a page whose file or heading does not exist. `page` is relative to `root`. */
export function brokenLinksOf(root: string, page: string): readonly string[] {
  const file = join(root, page);
  const links = [...readFileSync(file, 'utf8').matchAll(/\]\((?!https?:)([^)#]*)#?([^)]*)\)/g)];
  const broken = links.filter(([, to = '', anchor = '']) => {
    const target = to === '' ? file : join(dirname(file), to);
    return !existsSync(target) || (anchor !== '' && !anchorsOf(target).includes(anchor));
  });
  return broken.map(([link]) => `${page}: ${link}`);
}

/** The same for every page of an installed package, except those of its libraries. */
export function brokenLinksBelow(root: string): readonly string[] {
  return readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md') && !path.startsWith('node_modules/'))
    .flatMap((page) => brokenLinksOf(root, page));
}

/** The anchors of a page's headings, as GitHub and npm make them. */
export function anchorsOf(file: string): readonly string[] {
  return [...readFileSync(file, 'utf8').matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .replaceAll(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}\s_-]/gu, '')
      .replaceAll(' ', '-'),
  );
}
