import { readFileSync } from 'node:fs';

/** The version in package.json, which is two folders up from the sources and from what is built of them. */
export function programVersion(): string {
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(text) as { readonly version: string }).version;
}
