import { formatLsn, type Lsn } from '../lsn.ts';

/** Why the key `sync` does not vouch for a member that it names. */
export const replacedDataReasons = {
  data_replaced: () =>
    'its data directory was replaced after it was listed in the key sync, so it may lack acknowledged commits',
  data_older: ({ position, listed }: { readonly position: Lsn; readonly listed: Lsn }) =>
    `its WAL ends at ${formatLsn(position)}, but had reached ${formatLsn(listed)} by the key sync, so it may lack acknowledged commits`,
};
