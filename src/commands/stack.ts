import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapPayload } from 'node:module';

const bundlePosition = /\/[^(\n]*\/program\.bundle:(\d+):(\d+)/g;

/** The stack trace with positions in the source instead of the bundle. Only this function reads the large source map. */
export function withSourcePositions(stack: string): string {
  const map = stack.search(bundlePosition) === -1 ? null : sourceMap();
  if (map === null) return stack;
  return stack.replaceAll(bundlePosition, (position, line: string, column: string) => {
    const entry = map.findEntry(Number(line) - 1, Number(column) - 1);
    if (!('originalSource' in entry)) return position;
    return `${entry.originalSource.replace(/^\.\.\//, '')}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

/** Null = it cannot be read. The original error matters more than that. */
function sourceMap(): SourceMap | null {
  try {
    const text = readFileSync(new URL('../program.bundle.map', import.meta.url), 'utf8');
    return new SourceMap(JSON.parse(text) as SourceMapPayload);
  } catch {
    return null;
  }
}
