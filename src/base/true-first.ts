/** Compares two items by a property, for `sort`: the one that has it comes first. */
export function trueFirst(a: boolean, b: boolean): number {
  if (a === b) return 0;
  return a ? -1 : 1;
}
