// Makes the bundle that src/bundle.ts loads, its source map, and the bundles of the agent's helpers.

import { createHash } from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { build } from 'esbuild';

/**
 * What runs beside every agent with a heap of its own, from its path in dist/ to that in src/. Each separate module would cost
 * memory there. The lifeline's path must never change: an agent that runs during an upgrade starts its next lifeline from there.
 */
const helpers = {
  'lifeline/main.js': 'manage/lifeline/main.ts',
  'report/rest/front-thread.js': 'report/rest/front-thread.ts',
};

/**
 * An `import` of a built-in module evaluates all its exports. For `node:http` those include a WebSocket client,
 * which takes 7 MiB in each heap, and delays the lifeline's release of the leader key.
 * @type {import('esbuild').Plugin}
 */
const lazyBuiltIns = {
  name: 'lazy built-ins',
  setup(bundler) {
    bundler.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace: 'built-in' }));
    bundler.onLoad({ filter: /^/, namespace: 'built-in' }, ({ path }) => ({
      contents: `module.exports = globalThis.process.getBuiltinModule(${JSON.stringify(path)});`,
    }));
  },
};

/**
 * yargs lays out a command's help on every run. Its `string-width` loads Unicode tables as soon as it is imported, which takes a
 * quarter of a command's time. Plain ASCII needs none of them.
 * @type {import('esbuild').Plugin}
 */
const lazyStringWidth = {
  name: 'lazy string-width',
  setup(bundler) {
    const namespace = 'string-width';
    bundler.onResolve({ filter: /^string-width$/, namespace: 'file' }, ({ resolveDir }) => ({
      path: relative(bundler.initialOptions.absWorkingDir, resolveDir),
      namespace,
    }));
    bundler.onLoad({ filter: /^/, namespace }, ({ path }) => ({
      contents: `export default (text, options) =>
        typeof text === 'string' && /^[ -~]*$/.test(text) ? text.length : require('string-width').default(text, options);`,
      resolveDir: join(bundler.initialOptions.absWorkingDir, path),
    }));
  },
};

/** The files of the bundles in dist/. */
export const bundleFiles = ['program.bundle', 'program.bundle.map', 'program.cache', ...Object.keys(helpers)];

/**
 * @param {string} root
 * @returns {Promise<void>}
 */
export async function makeBundle(root) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ['src/main.ts'],
    outfile: 'dist/program.bundle',
    ...{ bundle: true, write: false, platform: 'node', target: 'node26', format: 'iife', globalName: 'program' },
    // pino starts threads from its own files. pg looks for pg-native only on request.
    external: ['pino', 'pg-native'],
    // The build that rxjs offers to Node.js is CommonJS, from which no unused operator can be removed.
    alias: { rxjs: './node_modules/rxjs/dist/esm/index.js' },
    // A script cannot use import(). A command's modules are still evaluated only when it imports them.
    supported: { 'dynamic-import': false },
    // Names stay, for stack traces and profiles. Node.js prints the whole line of an uncaught error.
    ...{ minifyWhitespace: true, lineLimit: 200, legalComments: 'none' },
    ...{ sourcemap: 'external', sourcesContent: false },
    // The first line is for the hash.
    banner: { js: '\n(function (require, bundleUrl) {"use strict";' },
    footer: { js: 'return program;})' },
    plugins: [ownLocations(root, 'bundleUrl', '.'), lazyStringWidth],
  });
  for (const { path, text } of outputFiles) {
    const hash = createHash('sha256').update(text).digest('hex');
    await replaceFile(path, path.endsWith('.map') ? text : `// ${hash}${asAscii(text)}`);
  }
  for (const [output, entry] of Object.entries(helpers)) await bundleHelper(root, entry, output);
}

/**
 * Makes one module that contains the entry point and its imports.
 * @param {string} root
 * @param {string} entry
 * @param {string} output
 * @returns {Promise<void>}
 */
async function bundleHelper(root, entry, output) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`src/${entry}`],
    outfile: `dist/${output}`,
    ...{ bundle: true, write: false, platform: 'node', target: 'node26', format: 'esm' },
    plugins: [ownLocations(root, 'import.meta.url', dirname(output)), lazyBuiltIns],
  });
  for (const { path, text } of outputFiles) await replaceFile(path, text);
}

/**
 * Atomically, because an agent may be starting from this folder.
 * @param {string} path
 * @param {string} text
 * @returns {Promise<void>}
 */
async function replaceFile(path, text) {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(`${path}.new`, text);
  await rename(`${path}.new`, path);
}

/**
 * In the bundle, `import.meta.url` remains the location of the module's own file. Modules find their neighbours with it.
 * @param {string} root
 * @param {string} bundleUrl An expression for the bundle's location.
 * @param {string} folder The bundle's folder in dist/.
 * @returns {import('esbuild').Plugin}
 */
function ownLocations(root, bundleUrl, folder) {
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
        const fromBundle = JSON.stringify(relative(join(root, 'dist', folder), join(root, 'dist', location)));
        const contents = text.replaceAll('import.meta.url', `new URL(${fromBundle}, ${bundleUrl}).href`);
        return { contents, loader: isOurs ? 'ts' : 'js' };
      });
    },
  };
}

/**
 * V8 then keeps the source in one byte per character. esbuild escapes everything except regular expressions and tagged templates.
 * @param {string} text
 * @returns {string}
 */
function asAscii(text) {
  return text.replaceAll(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
