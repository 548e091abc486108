/** How a call to the operating system ended, or that it has not ended yet. */
export type Bounded<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'pending' };

/**
 * Waits at most `limitMs` for a call that cannot be cancelled. File operations on a hung disk never return, and four of
 * them block libuv's thread pool, and with it every other file operation of the process.
 */
export function bounded<T>(limitMs: number, call: Promise<T>): Promise<Bounded<T>> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve({ kind: 'pending' }), limitMs);
    const end = (result: Bounded<T>): void => {
      clearTimeout(timer);
      resolve(result);
    };
    call.then(
      (value) => end({ kind: 'done', value }),
      (error: unknown) => end({ kind: 'failed', error }),
    );
  });
}
