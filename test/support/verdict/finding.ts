/** The result of one check. */
export interface Finding {
  readonly result: 'passed' | 'failed' | 'not_checked';
  readonly detail: string;
}

export function notChecked(detail: string): Finding {
  return { result: 'not_checked', detail };
}

export function passed(detail: string): Finding {
  return { result: 'passed', detail };
}

export function failed(detail: string): Finding {
  return { result: 'failed', detail };
}

/** The worst result among the parts of a check. It passes only if there are parts and all of them pass. */
export function worstOf(parts: readonly Finding[], withoutParts: string): Finding {
  for (const result of ['failed', 'not_checked', 'passed'] as const) {
    const details = parts.filter((part) => part.result === result).map(({ detail }) => detail);
    if (details.length > 0) return { result, detail: details.join('; ') };
  }
  return notChecked(withoutParts);
}

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}
