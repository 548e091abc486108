import { isAlias, isScalar, isSeq, visit, type Node, type ParsedNode, type Scalar, type YAMLMap } from 'yaml';
import { excesses, maxConfigBytes, maxConfigDepth, maxConfigEntries } from '../../domain/config-limits.ts';
import { isMap } from '../field.ts';
import { pathText } from '../problems.ts';
import { typedScalar, writtenScalar } from './scalars.ts';
import type { Remark } from './syntax.ts';
import type { Typing } from './typing.ts';

type Path = readonly string[];
type Target = Exclude<ParsedNode, { readonly resolve: unknown }>;

/** The syntax is valid, but the document has no value that can be used. */
export class YamlValueError extends Error implements Remark {
  override readonly name = 'YamlValueError';
  readonly offset: number;

  constructor(node: ParsedNode, message: string) {
    super(message);
    this.offset = node.range[0];
  }
}

interface Conversion {
  readonly typing: Typing;
  readonly targets: ReadonlyMap<Node, Node | undefined>;
  /** The collections around the current node. */
  readonly open: Set<Node>;
  readonly anchored: Map<Node, unknown>;
  readonly warnings: Map<number, string>;
  entries: number;
  characters: number;
}

/** The plain value of a document. An alias counts against the limits each time it is used. Throws YamlValueError. */
export function valuesOf(
  root: ParsedNode | null,
  typing: Typing,
): { readonly value: unknown; readonly warnings: readonly Remark[] } {
  const warnings = new Map<number, string>();
  const targets = aliasTargets(root);
  const value = convert(root, [], {
    typing,
    targets,
    open: new Set(),
    anchored: new Map(),
    warnings,
    entries: 0,
    characters: 0,
  });
  return { value, warnings: [...warnings].map(([offset, message]) => ({ offset, message })) };
}

function aliasTargets(root: ParsedNode | null): Conversion['targets'] {
  const anchors = new Map<string, Node>();
  const targets = new Map<Node, Node | undefined>();
  visit(root, {
    Node: (_, node) => {
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  return targets;
}

function resolved(node: ParsedNode, state: Conversion): Target {
  const target = isAlias(node) ? (state.targets.get(node) as Target | undefined) : node;
  if (target === undefined)
    throw new YamlValueError(node, 'an alias (*name) cannot be resolved; quote a value that begins with *');
  if (state.open.has(target)) throw new YamlValueError(node, 'an alias (*name) refers to a value that contains it');
  if (isScalar(target)) state.characters += target.source.length;
  else state.entries += target.items.length;
  const subject = state.targets.size === 0 ? 'the document' : 'with each alias expanded, the document';
  if (state.characters > maxConfigBytes) throw new YamlValueError(node, `${subject} ${excesses.size}`);
  if (state.entries > maxConfigEntries) throw new YamlValueError(node, `${subject} ${excesses.entries}`);
  if (!isScalar(target) && state.open.size >= maxConfigDepth)
    throw new YamlValueError(node, `${subject} ${excesses.depth}`);
  return target;
}

function convert(given: ParsedNode | null, path: Path, state: Conversion): unknown {
  if (given === null) return null;
  const node = resolved(given, state);
  if (isScalar(node)) return scalarOf(node, path, state);
  state.open.add(node);
  const value = isSeq(node)
    ? node.items.map((item, index) => convert(item, [...path, String(index)], state))
    : mapOf(node, path, state);
  state.open.delete(node);
  if (node.anchor === undefined || state.typing(path)) return value;
  // As in Patroni, a section and its aliases are one object, so an environment variable changes all of them.
  if (!state.anchored.has(node)) state.anchored.set(node, value);
  return state.anchored.get(node);
}

function mapOf(node: YAMLMap.Parsed, path: Path, state: Conversion): unknown {
  const merged: [string, unknown][] = [];
  const own = new Map<string, unknown>();
  for (const pair of node.items) {
    const key = resolved(pair.key, state);
    if (!isScalar(key)) throw new YamlValueError(key, 'a key is a list or an object, as in an unfilled {{ template }}');
    if (key.source === '<<' && key.type === 'PLAIN') {
      // In a list of merged objects, the first takes precedence.
      for (const part of [convert(pair.value, path, state)].flat().reverse()) {
        if (!isMap(part)) throw new YamlValueError(key, '<< takes an object or a list of objects');
        for (const entry of Object.entries(part)) merged.push(entry);
      }
    } else {
      const inner = [...path, key.source];
      if (own.has(key.source))
        state.warnings.set(key.range[0], `duplicate key ${pathText(inner)}; the last value is used`);
      own.set(key.source, convert(pair.value, inner, state));
    }
  }
  return Object.fromEntries([...merged, ...own]);
}

function scalarOf(node: Scalar.Parsed, path: Path, { typing, warnings }: Conversion): unknown {
  const { source, type, range } = node;
  if (source.includes('\ufffd')) warnings.set(range[0], `${pathText(path)} contains bytes that are not UTF-8`);
  if (node.tag === undefined)
    return type !== 'PLAIN' ? source : typing(path) ? typedScalar(source) : writtenScalar(source);
  const tag = node.tag.replace('tag:yaml.org,2002:', '!!');
  if (tag === '!!str' || tag === '!!timestamp') return source;
  if (['!!int', '!!float', '!!bool', '!!null'].includes(tag)) return typedScalar(source);
  const message = `${pathText(path)} has an unsupported tag (!name)`;
  if (source === '' || tag.startsWith('!!'))
    throw new YamlValueError(node, `${message}; quote a value that begins with !`);
  warnings.set(range[0], `${message}, which is ignored`);
  return source;
}
