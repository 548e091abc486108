import * as z from 'zod';
import { type Statement, oneRow } from '../connection/statement.ts';

/**
 * The timeline in `pg_control`, for a standby that offers no better source. The checkpoint's timeline is stale after a
 * promotion (FACTS 4). The one of the minimum recovery point follows when replayed pages are written.
 */
export function controlTimeline(): Statement<number> {
  return {
    verb: 'read the timeline from the control file',
    text: `
SELECT greatest(c.timeline_id, r.min_recovery_end_timeline) AS timeline
FROM pg_catalog.pg_control_checkpoint() c, pg_catalog.pg_control_recovery() r`,
    values: [],
    read: (rows) => oneRow(z.object({ timeline: z.number().int().positive() }))(rows).timeline,
  };
}
