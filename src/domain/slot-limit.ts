/**
 * The most logical slots that a cluster protects, and the most physical slots that it may declare. Their positions must fit
 * into one Consul value, whatever their names.
 */
export const mostSlots = 1_000;
