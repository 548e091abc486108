import { sizeText } from '../../base/size.ts';
import { isNearInvalidation, type Consumer } from '../../cluster/consumers.ts';
import { clientText, invalidationText } from '../summaries/consumers.ts';
import { time } from './figures.ts';
import { html, type Html } from './html.ts';

/** A column of the slot table. */
export interface ConsumerColumn {
  readonly label: string;
  /** Takes a whole line on a phone. */
  readonly isWide: boolean;
  /** Undefined = the leader does not report this slot's consumer. */
  readonly cell: (consumer: Consumer | undefined) => Html | null;
}

const unknown = html`<span class="quiet">unknown</span>`;

const connection: ConsumerColumn = {
  label: 'Consumer',
  isWide: true,
  cell: (consumer) => {
    if (consumer === undefined) return unknown;
    const { isConnected, sinceWallMs, isSinceExact } = consumer;
    const client = clientText(consumer);
    return html`<span class="verdict ${isConnected ? 'good' : 'poor'}"
        >${isConnected ? 'connected' : 'disconnected'}</span
      >
      <small>since ${time(sinceWallMs)}${isSinceExact ? null : ' or earlier'}</small>
      ${client === '' ? null : html`<small class="client">${isConnected ? null : 'last: '}${client}</small>`}`;
  },
};

const lag: ConsumerColumn = {
  label: 'Lag',
  isWide: false,
  cell: (consumer) => (consumer?.lagBytes == null ? unknown : html`${sizeText(consumer.lagBytes)}`),
};

const invalidation: ConsumerColumn = {
  label: 'Invalidation',
  isWide: false,
  cell: (consumer) => {
    if (consumer === undefined) return unknown;
    const text = invalidationText(consumer);
    if (isNearInvalidation(consumer)) return html`<span class="verdict bad">${text}</span>`;
    return consumer.secondsLeft === null ? html`<span class="quiet">${text}</span>` : html`${text}`;
  },
};

/** No columns if no consumer is reported, and the last one only where `max_slot_wal_keep_size` is set. */
export function consumerColumns(consumers: readonly Consumer[]): readonly ConsumerColumn[] {
  if (consumers.length === 0) return [];
  return consumers.some(({ safeBytes }) => safeBytes !== null) ? [connection, lag, invalidation] : [connection, lag];
}
