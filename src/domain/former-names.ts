// Version 0.1.0 derived names differently from Patroni. Clusters that have these names keep them: see `cluster/names.ts`.

/** Differs from `slotNameFromMemberName` in that code points are hexadecimal. */
export function formerSlotName(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[-.]/g, '_')
    .replaceAll(/[^a-z0-9_]/gu, (char) => `u${(char.codePointAt(0) ?? 0).toString(16).padStart(4, '0')}`)
    .slice(0, 63);
}

/** Differs from `serviceName` in that each run of other characters becomes one hyphen, or none at the ends. */
export function formerServiceName(name: string): string {
  return name
    .toLowerCase()
    .replaceAll(/[^a-z0-9-]+/g, '-')
    .replaceAll(/^-+|-+$/g, '');
}
