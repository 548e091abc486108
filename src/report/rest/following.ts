import type { AnswerContext } from '../http/answer.ts';

/** Waits for something that a later turn of the agent shows, such as the result of a command. */
export interface Following {
  /** The first result other than null that `read` returns for the present or a later moment; null = none within `timeoutMs`. */
  until<T>(read: (moment: AnswerContext) => T | null, timeoutMs: number): Promise<T | null>;
}

export interface MomentFollower extends Following {
  /** There is a new moment. */
  shown(): void;
  /** Ends all waiting, because the server is closing. */
  end(): void;
}

/** `moment`: the present one; null = no turn has happened yet. */
export function followMoments(moment: () => AnswerContext | null): MomentFollower {
  const waiting = new Set<(isOver: boolean) => void>();
  let hasEnded = false;
  return {
    until: <T>(read: (moment: AnswerContext) => T | null, timeoutMs: number) =>
      new Promise<T | null>((resolve, reject) => {
        const look = (isOver: boolean): void => {
          try {
            const now = moment();
            const found = now === null ? null : read(now);
            if (found !== null || isOver) finish(found);
          } catch (error) {
            waiting.delete(look);
            clearTimeout(timer);
            reject(error instanceof Error ? error : new Error(String(error)));
          }
        };
        const finish = (found: T | null): void => {
          waiting.delete(look);
          clearTimeout(timer);
          resolve(found);
        };
        const timer = setTimeout(() => look(true), timeoutMs);
        waiting.add(look);
        look(hasEnded);
      }),
    shown: () => {
      for (const look of waiting) look(false);
    },
    end: () => {
      hasEnded = true;
      for (const look of waiting) look(true);
    },
  };
}
