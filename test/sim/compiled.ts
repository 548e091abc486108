import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { transform, type TransformOptions } from 'esbuild';

const root = path.resolve(import.meta.dirname, '../..');

/** Plain JavaScript, as Node runs it by itself: loaders that translate while they load make code that runs slower. */
const options: TransformOptions = {
  loader: 'ts',
  target: 'es2022',
  tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
};
const relativeImport = /((?:from|import) ?\(?"(\.[^"]*))\.ts"/g;

export interface Program {
  readonly entry: string;
  readonly remove: () => Promise<void>;
}

/**
 * Translates `entry`, a file of this repository, and all that it imports into a folder of their own. Types are not checked.
 * `isBreakable`: exported functions can be replaced while the program runs (`breakable.ts`), which costs each call a little.
 */
export async function compiled(entry: string, { isBreakable = false } = {}): Promise<Program> {
  // Below node_modules, so that packages are found from there.
  const cache = path.join(root, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  const folder = await mkdtemp(path.join(cache, 'simulator-'));
  await writeFile(path.join(folder, 'package.json'), JSON.stringify({ type: 'module' }));
  const known = new Set<string>();
  const translate = async (file: string): Promise<void> => {
    if (known.has(file)) return;
    known.add(file);
    const text = await readFile(file, 'utf8');
    const to = targetOf(folder, file);
    await mkdir(path.dirname(to), { recursive: true });
    const { code } = await transform(text, options);
    const script = code.replaceAll(relativeImport, '$1.js"');
    await writeFile(to, isBreakable ? breakable(script) : script);
    const imported = [...code.matchAll(relativeImport)].map(([, , name = '']) => `${name}.ts`);
    await Promise.all(imported.map((name) => translate(path.resolve(path.dirname(file), name))));
  };
  await translate(entry);
  return { entry: targetOf(folder, entry), remove: () => rm(folder, { recursive: true }) };
}

/**
 * Puts a function that passes its call on in the place of each exported one. Both are hoisted, as the declaration was, so that
 * modules that import each other find them.
 */
function breakable(script: string): string {
  return script.replaceAll(
    /^export ((?:async )?function\*?) (\w+)\(/gm,
    (_, declaration: string, name: string) =>
      `var ${name}$broken = null;
${name}.breakable = (broken) => { ${name}$broken = broken && broken(${name}$real); };
export function ${name}(...args) { return (${name}$broken ?? ${name}$real)(...args); }
${declaration} ${name}$real(`,
  );
}

function targetOf(folder: string, file: string): string {
  return path.join(folder, path.relative(root, file)).replace(/\.ts$/, '.js');
}
