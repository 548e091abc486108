export type InTurn = <T>(task: () => Promise<T>) => Promise<T>;

/** Runs the tasks one after the other, even if one fails. */
export function oneAtATime(): InTurn {
  let last: Promise<unknown> = Promise.resolve();
  return (task) => {
    const next = last.then(task);
    last = next.catch(() => undefined);
    return next;
  };
}
