/**
 * Runs `task` one at a time. Calls during a run share the next run, so every caller gets a result that is newer than its call.
 * `task` must not reject.
 */
export function coalesced(task: () => Promise<void>): () => Promise<void> {
  let last: Promise<void> = Promise.resolve();
  let isQueued = false;
  return () => {
    if (isQueued) return last;
    isQueued = true;
    last = last.then(() => {
      isQueued = false;
      return task();
    });
    return last;
  };
}

/** Waits for `work`, which must not reject, but no longer than `ms`. The work continues. */
export async function waitAtMost(ms: number, work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([work, new Promise((resolve) => (timer = setTimeout(resolve, ms)))]);
  clearTimeout(timer);
}
