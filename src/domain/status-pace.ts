// How soon a leader's `status` shows a change. The leader keeps these intervals, and standbys rely on them.

/** The longest interval between two polls of a primary that writes. Positions are published as often. */
export const writingPollMs = 2_000;

/** The shortest interval between two writes that only update details, such as the catalog_xmin of a physical slot. */
export const detailsEveryMs = 5_000;

/** An idle PostgreSQL writes some fifty bytes of WAL now and then, which are not worth a write to Consul. */
export const driftBytes = 1_024n;
