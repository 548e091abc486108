import { openAccess } from '../../support/rest.ts';
import { nowMs, nowWallMs } from '../../support/turns.ts';
import { earlier, type State } from './states.ts';

export interface ServedPage {
  readonly url: string;
  /** From now on the cluster is so. */
  readonly show: (state: State) => void;
  readonly close: () => Promise<void>;
}

/** The REST server of the built program, with its thread, that shows a made-up cluster after an hour of its life. */
export async function servePage(state: State): Promise<ServedPage> {
  const built = new URL('../../../dist/report/rest/rest.js', import.meta.url).href;
  const { openRest } = (await import(built)) as typeof import('../../../src/report/rest/rest.ts');
  let secondsAgo = 3_600;
  const access = { ...openAccess, credentials: { username: 'ops', password: 'at night' } };
  const nothing = { transact: () => Promise.reject(new Error('this cluster is made up')) };
  const server = await openRest({
    listen: { host: '127.0.0.1', port: 0 },
    ...{ tls: null, access, extraHeaders: {}, reload: () => undefined },
    clock: { monotonicMs: () => nowMs - secondsAgo * 1_000, wallMs: () => nowWallMs - secondsAgo * 1_000 },
    report: (event) => {
      if (event.kind === 'rest_request_failed') console.error(event);
    },
    commands: { failoverKey: 'service/shop/failover', ask: () => undefined },
    config: { consul: nothing, key: 'service/shop/config', canBegin: false },
    metrics: () => Promise.resolve({ contentType: 'text/plain', text: '' }),
  });
  for (; secondsAgo > 0; secondsAgo -= 15) server.show(earlier(secondsAgo));
  const show = ({ turn, events = [] }: State): void => {
    server.show(turn);
    for (const event of events) server.tell(event, turn.view.self.name);
  };
  show(state);
  return { url: server.url, show, close: () => server.close() };
}
