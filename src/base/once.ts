/** The same pure function, which keeps its result for the last object. Many parts of a plan ask the same question about one View. */
export function onceForEach<K extends object | null, V>(derive: (of: K) => V): (of: K) => V {
  let last: { readonly of: K; readonly value: V } | null = null;
  return (of) => {
    if (last?.of !== of) last = { of, value: derive(of) };
    return last.value;
  };
}

/** The same for a function of two objects. */
export function onceForEachPair<A extends object, B extends object, V>(derive: (a: A, b: B) => V): (a: A, b: B) => V {
  let last: { readonly a: A; readonly b: B; readonly value: V } | null = null;
  return (a, b) => {
    if (last?.a !== a || last.b !== b) last = { a, b, value: derive(a, b) };
    return last.value;
  };
}

/** Keeps the results for the last two objects, because a loop over slots often compares an old and a new list. */
export function onceForLastTwo<K extends object, V>(derive: (of: K) => V): (of: K) => V {
  let last: { readonly of: K; readonly value: V } | null = null;
  let previous: { readonly of: K; readonly value: V } | null = null;
  return (of) => {
    if (last?.of === of) return last.value;
    const entry = previous?.of === of ? previous : { of, value: derive(of) };
    [previous, last] = [last, entry];
    return entry.value;
  };
}
