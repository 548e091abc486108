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

/**
 * The same for any number of inputs. A pass over all slots takes the parts of the View that it reads, not the View, and is then
 * repeated only when one of them has changed.
 */
export function onceForInputs<Inputs extends readonly unknown[], V>(
  derive: (...inputs: Inputs) => V,
): (...inputs: Inputs) => V {
  let last: { readonly inputs: Inputs; readonly value: V } | null = null;
  return (...inputs) => {
    if (last?.inputs.every((input, at) => input === inputs[at]) !== true) last = { inputs, value: derive(...inputs) };
    return last.value;
  };
}

/** Keeps the result for every key, for as long as the returned function exists. Many slots share a position or a catalog_xmin. */
export function onceForEveryKey<K, V extends object>(derive: (key: K) => V): (key: K) => V {
  const known = new Map<K, V>();
  return (key) => {
    let value = known.get(key);
    if (value === undefined) known.set(key, (value = derive(key)));
    return value;
  };
}
