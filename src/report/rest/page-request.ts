import type { IncomingMessage } from 'node:http';
import type { Line, Sample, Seen } from '../page/seen.ts';

/** What the agent sends for the page. `seen` null = it has just started. */
export type ForPage =
  | {
      readonly kind: 'seen';
      readonly seen: Seen | null;
      /** What every answer has besides its own headers. */
      readonly extraHeaders: Readonly<Record<string, string>>;
    }
  | { readonly kind: 'sample'; readonly sample: Sample }
  | { readonly kind: 'lines'; readonly lines: readonly Line[] };

/** Whether the request comes from a browser that wants the page, or from the page itself. Other requests for `/` are health checks. */
export function isForPage({ method = '', url = '', headers }: IncomingMessage): boolean {
  const path = pathOf(url);
  if (!['GET', 'HEAD'].includes(method)) return false;
  return (
    path.startsWith('/page/') || path === '/runbook' || (path === '/' && (headers.accept ?? '').includes('text/html'))
  );
}

export function pathOf(url: string): string {
  return url.split('?', 1)[0] ?? '';
}
