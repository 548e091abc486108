// Makes the bundle that src/bundle.ts loads, and its source map.

import { createHash } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { build } from 'esbuild';

/** The files of the bundle in dist/. */
export const bundleFiles = ['program.bundle', 'program.bundle.map', 'program.cache'];

/**
 * @param {string} root
 * @returns {Promise<void>}
 */
export async function makeBundle(root) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ['src/main.ts'],
    outfile: 'dist/program.bundle',
    ...{ bundle: true, write: false, platform: 'node', target: 'node20', format: 'iife', globalName: 'program' },
    // pino starts threads from its own files. pg looks for pg-native only on request.
    external: ['pino', 'pg-native'],
    // A script cannot use import(). A command's modules are still evaluated only when it imports them.
    supported: { 'dynamic-import': false },
    // Names stay, for stack traces and profiles. Node.js prints the whole line of an uncaught error.
    ...{ minifyWhitespace: true, lineLimit: 200, legalComments: 'none' },
    ...{ sourcemap: 'external', sourcesContent: false },
    // The first line is for the hash.
    banner: { js: '\n(function (require, bundleUrl) {"use strict";' },
    footer: { js: 'return program;})' },
    plugins: [ownLocations(root), withoutZodLocales],
  });
  for (const { path, text } of outputFiles) {
    const hash = createHash('sha256').update(text).digest('hex');
    // An agent may be starting from this folder.
    await writeFile(`${path}.new`, path.endsWith('.map') ? text : `// ${hash}${asAscii(text)}`);
    await rename(`${path}.new`, path);
  }
}

/**
 * In the bundle, `import.meta.url` remains the location of the module's own file. Modules find their neighbours with it.
 * @param {string} root
 * @returns {import('esbuild').Plugin}
 */
function ownLocations(root) {
  return {
    name: 'own locations',
    setup(bundler) {
      bundler.onLoad({ filter: /\.(?:ts|m?js)$/ }, async ({ path }) => {
        const text = await readFile(path, 'utf8');
        if (!text.includes('import.meta.url')) return undefined;
        const isOurs = path.endsWith('.ts');
        const location = isOurs
          ? relative(join(root, 'src'), path).replace(/\.ts$/, '.js')
          : `..${path.slice(path.indexOf('/node_modules/'))}`;
        const contents = text.replaceAll('import.meta.url', `new URL(${JSON.stringify(location)}, bundleUrl).href`);
        return { contents, loader: isOurs ? 'ts' : 'js' };
      });
    },
  };
}

/**
 * zod imports its messages in some fifty languages. It imports the English ones directly too.
 * @type {import('esbuild').Plugin}
 */
const withoutZodLocales = {
  name: 'without zod locales',
  setup(bundler) {
    bundler.onLoad({ filter: /\/zod\/v4\/locales\/index\.js$/ }, () => ({ contents: 'export {};' }));
  },
};

/**
 * V8 then keeps the source in one byte per character. esbuild escapes everything except regular expressions and tagged templates.
 * @param {string} text
 * @returns {string}
 */
function asAscii(text) {
  return text.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
