/** The names in the value of a list setting, which may be quoted. No slot or library has a quote or a comma in its name. */
export function namesIn(list: string): readonly string[] {
  return list
    .replaceAll('"', '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
}

/** The value of a list setting. PostgreSQL folds unquoted names to lower case. */
export function listOfNames(names: readonly string[]): string {
  return names.map((name) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`)).join(', ');
}
