/** What promotes and demotes: slotkeeper, something else, or a Patroni that owns the scope's keys. */
export type Ha = 'manage' | 'observe' | 'beside';
