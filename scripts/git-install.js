// Support for `npm install git+…`. npm clones the repository, runs a second `npm install` in the clone, packs the clone and
// unpacks the result at its destination.

import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Whether npm is about to install this directory as a package. `npm ci` in a working copy runs `prepare` too, and needs no build.
 * @param {string} root
 * @param {NodeJS.ProcessEnv} env
 * @returns {boolean}
 */
export function isInstalledElsewhere(root, env) {
  return isInTemporaryClone(env) || isGlobal(env) || !isSameDirectory(env.npm_config_local_prefix ?? '', root);
}

/**
 * The second npm inherits --global, so it replaces the destination with a link to the clone, which is deleted afterwards
 * (https://github.com/npm/cli/issues/6984). This restores the empty destination. Dependencies that the first npm had put there
 * would be lost; that is why package.json bundles them.
 * @param {string} root
 * @param {NodeJS.ProcessEnv} env
 * @returns {void}
 */
export function undoGlobalLink(root, env) {
  const { npm_config_global_prefix: prefix, npm_package_name: name } = env;
  if (!isInTemporaryClone(env) || !isGlobal(env) || prefix === undefined || name === undefined) return;
  const destination = join(prefix, 'lib', 'node_modules', name);
  if (!isSameDirectory(destination, root) || !lstatSync(destination).isSymbolicLink()) return;
  unlinkSync(destination);
  mkdirSync(destination);
}

/** @param {NodeJS.ProcessEnv} env */
function isInTemporaryClone(env) {
  return env._PACOTE_NO_PREPARE_ !== undefined;
}

/** @param {NodeJS.ProcessEnv} env */
function isGlobal(env) {
  return env.npm_config_global === 'true' || env.npm_config_location === 'global';
}

/**
 * @param {string} path
 * @param {string} directory
 */
function isSameDirectory(path, directory) {
  return existsSync(path) && realpathSync(path) === realpathSync(directory);
}
