import { catalogName } from './failover-slots.ts';
import { list, optional, type Field } from './field.ts';

/** `publications` of a declared logical slot. */
export const readPublications: Field<readonly string[]> = optional(
  list(catalogName('the name of a publication'), 'a list of publication names'),
  [],
);
