import { sizeText } from '../../base/size.ts';
import { isNearInvalidation, type Consumer } from '../../cluster/consumers.ts';
import { clientText, invalidationText } from '../../report/summaries/consumers.ts';
import { type Cell, type Fitting, left, right, tableLines } from '../terminal/table.ts';

/** The table of consumers. It has the column for `max_slot_wal_keep_size` only where that limit is set. */
export function consumerLines(consumers: readonly Consumer[], fitting: Fitting): readonly string[] {
  if (consumers.length === 0) return [];
  const isLimited = consumers.some(({ safeBytes }) => safeBytes !== null);
  const columns = [left('Slot'), left('Connected'), left('Since (UTC)'), right('Lag'), left('Client')];
  const rows = consumers.map((consumer): readonly Cell[] => [
    consumer.slot,
    consumer.isConnected ? { text: 'yes', colour: 'green' } : { text: 'no', colour: 'yellow' },
    sinceText(consumer),
    consumer.lagBytes === null ? '' : sizeText(consumer.lagBytes),
    clientText(consumer),
    ...(isLimited ? [invalidationCell(consumer)] : []),
  ]);
  return tableLines(
    { title: 'Consumers', columns: isLimited ? [...columns, left('Invalidation')] : columns, rows },
    fitting,
  );
}

function sinceText({ sinceWallMs, isSinceExact }: Consumer): string {
  const time = new Date(sinceWallMs).toISOString().slice(0, 19).replace('T', ' ');
  return isSinceExact ? time : `${time} or earlier`;
}

function invalidationCell(consumer: Consumer): Cell {
  const text = invalidationText(consumer) ?? '';
  return isNearInvalidation(consumer) ? { text, colour: 'red' } : text;
}
