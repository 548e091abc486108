import { timeoutMs } from '../../cluster-state.ts';
import { eventually } from '../../eventually.ts';

interface Status {
  readonly connector: { readonly state: string };
  readonly tasks: readonly { readonly state: string; readonly trace?: string }[];
}

/** One connector in Kafka Connect's REST API. */
export class Connector {
  readonly #url: string;

  constructor(workerUrl: string, name: string) {
    this.#url = `${workerUrl}/connectors/${name}`;
  }

  /** `path` follows `/connectors/NAME`. Resolves to the JSON of the answer, or to null if that is empty. */
  async request<T = unknown>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await fetch(this.#url + path, {
      method,
      headers: { 'Content-Type': 'application/json' },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(2 * timeoutMs),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${this.#url}${path} answered ${answer.status}: ${text}`);
    return JSON.parse(text === '' ? 'null' : text) as T;
  }

  /** The stack trace of the task if it has failed, and otherwise null. */
  async failure(): Promise<string | null> {
    const { tasks } = await this.request<Status>('GET', '/status');
    return tasks.find(({ state }) => state === 'FAILED')?.trace ?? null;
  }

  /** Waits until the connector and its task are in that state. A stopped connector has no task. */
  async until(wanted: 'RUNNING' | 'PAUSED' | 'STOPPED'): Promise<void> {
    await eventually(
      async () => {
        const status = await this.request<Status>('GET', '/status');
        const tasks = status.tasks.map(({ state }) => state).join();
        if (status.connector.state === wanted && tasks === (wanted === 'STOPPED' ? '' : wanted)) return true;
        throw new Error(JSON.stringify(status));
      },
      { what: `the connector to be ${wanted}`, timeoutMs },
    );
  }

  /** The positions that Kafka Connect has stored for it. */
  async offsets(): Promise<readonly unknown[]> {
    return (await this.request<{ offsets: readonly unknown[] }>('GET', '/offsets')).offsets;
  }
}
