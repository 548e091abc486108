/** WAL positions, snapshot files, and numbers or sizes that stand alone. Digits in `pg-1` or in an address are part of a name. */
const quantity =
  /\b[0-9A-F]+(?:\/[0-9A-F]+|-[0-9A-F]+\.snap)\b|(?<![\w.:-])\d+(?:\.\d+)?(?![.:-]?\w)(?: [kMGTP]?B\b)?/g;

/**
 * Whether a message from another program or an older agent repeats the previous one. Such texts have no code that identifies their
 * cause. This only suppresses log lines: nothing else may depend on it.
 */
export function isRepeatedMessage(previous: string, message: string): boolean {
  return previous.replaceAll(quantity, '#') === message.replaceAll(quantity, '#');
}
