/**
 * `{ ...object, ...fields }` for objects that exist once per slot. In Node.js 20, a literal that begins with a spread and adds a
 * property gets a hidden class of its own. Every later read from a list of such objects misses V8's caches.
 */
export function withFields<T extends object>(object: T, fields: Partial<T>): T {
  return Object.assign({}, object, fields);
}
