import { holdsAnything } from '../domain/config-document.ts';
import { child, isAbsent, isMap, refuse, wrong, type Place } from './field.ts';
import { truthySwitches } from './truthy-switches.ts';

type Tree = Readonly<Record<string, unknown>>;

const sections: readonly string[] = ['restapi', 'ctl', 'log', 'tags', 'watchdog', 'consul'];
const collections: readonly string[] = ['parameters', 'recovery_conf', 'callbacks', 'bin_name', 'pg_hba', 'pg_ident'];

/** Rewrites the older and undocumented forms that Patroni still accepts, so that each setting has one place. */
export function inCurrentForm(given: Tree, place: Place): Tree | typeof wrong {
  const file = { ...given };
  for (const name of sections) {
    // `watchdog: off` turns nothing off.
    if (file[name] === false) {
      const note = 'this is a section, not a switch';
      place.report({ kind: 'adjusted', path: child(place, name).path, found: 'false', allowed: 'its defaults', note });
    }
    if (isBlank(file[name])) file[name] = null;
  }
  for (const name of ['restapi', 'ctl']) {
    const section = file[name];
    if (isMap(section)) file[name] = withAuthentication(section, child(place, name));
    if (file[name] === wrong) return wrong;
  }
  if (!isMap(file['postgresql'])) return file;
  const postgresql = { ...withRoles(file['postgresql']) };
  for (const name of collections) if (isBlank(postgresql[name])) postgresql[name] = null;
  // Present but empty, these override the cluster's setting with false.
  for (const name of truthySwitches) if (postgresql[name] === null || postgresql[name] === '') postgresql[name] = false;
  const { name, ...unnamed } = postgresql;
  return isAbsent(file['name']) ? { ...file, name, postgresql: unnamed } : { ...file, postgresql };
}

/** What a template writes for a section without content. */
function isBlank(value: unknown): boolean {
  return value !== undefined && !isMap(value) && !holdsAnything(value);
}

/** `auth: user:password`. `authentication` takes precedence. */
function withAuthentication(section: Tree, place: Place): Tree | typeof wrong {
  const { auth, ...others } = section;
  if (isAbsent(auth) || auth === '') return others;
  const at = { ...child(place, 'auth'), secret: true };
  if (!isAbsent(section['authentication'])) {
    place.report({ kind: 'unused', path: at.path, found: null, allowed: 'authentication' });
    return others;
  }
  const [, username, password] = (typeof auth === 'string' ? /^([^:]+):(.+)$/s.exec(auth) : null) ?? [];
  return username === undefined
    ? refuse(at, 'value', auth, 'user:password')
    : { ...others, authentication: { username, password } };
}

/** Roles directly below `postgresql`, from before the section `authentication` existed. */
function withRoles(postgresql: Tree): Tree {
  const { superuser, replication, pg_rewind: rewind, ...others } = postgresql;
  if (!isAbsent(postgresql['authentication']) || ![superuser, replication, rewind].some(isMap)) return postgresql;
  return { use_pg_rewind: isMap(rewind), ...others, authentication: { superuser: superuser ?? rewind, replication } };
}
