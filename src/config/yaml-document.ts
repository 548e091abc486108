import { isMap, isNode, isScalar, isSeq } from 'yaml';
import { excesses, isLargerThan, maxConfigBytes } from '../domain/config-limits.ts';
import type { Problem } from '../domain/problem.ts';
import { capped } from './problems.ts';
import { parseYaml, type Remark, type Syntax } from './yaml/syntax.ts';
import { clusterTyping, type Typing } from './yaml/typing.ts';
import { valuesOf, YamlValueError } from './yaml/values.ts';

/** A YAML text as plain values, which still knows where each of them stood. */
export interface YamlDocument {
  readonly value: unknown;
  readonly warnings: readonly Problem[];
  /** The line (from 1) of the value at `path`, or of the nearest thing around it; null = there is none. */
  readonly lineOf: (path: readonly string[]) => number | null;
}

/** Reads one YAML document as Patroni does. Errors have a line and a column, and do not quote the text. */
export function readYaml(
  source: string,
  typing: Typing = clusterTyping,
): YamlDocument | { readonly problems: readonly Problem[] } {
  if (isLargerThan(source, maxConfigBytes))
    return { problems: [{ code: 'config_yaml', severity: 'error', what: `the document ${excesses.size}`, fix: null }] };
  const syntax = parseYaml(source);
  const listed = (remarks: readonly Remark[], severity: Problem['severity']): readonly Problem[] =>
    capped(remarks, severity, ({ offset, message }) => {
      const { line, col } = syntax.lines.linePos(offset);
      return { code: 'config_yaml', severity, what: `line ${line}, column ${col}: ${message}`, fix: null };
    });
  if (syntax.errors.length > 0) return { problems: listed(syntax.errors, 'error') };
  try {
    const { value, warnings } = valuesOf(syntax.root, typing);
    return { value, warnings: listed(warnings, 'warning'), lineOf: (path) => lineOf(syntax, path) };
  } catch (error) {
    if (error instanceof YamlValueError) return { problems: listed([error], 'error') };
    throw error;
  }
}

function lineOf({ root, lines }: Syntax, path: readonly string[]): number | null {
  let line: number | null = null;
  let node: unknown = root;
  for (const part of path) {
    if (isMap(node)) node = node.items.findLast(({ key }) => isScalar(key) && key.source === part)?.value;
    else node = isSeq(node) ? node.items[Number(part)] : undefined;
    // The position of a section is that of its first entry.
    if (isNode(node) && node.range) line = lines.linePos(node.range[0]).line;
  }
  return line;
}
