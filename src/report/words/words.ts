import { loudnessOf, type Loudness } from '../event/loudness.ts';

export interface Words {
  /** What a person has to do: `error` = act now, `warn` = look at it today, `info` = know about it. */
  readonly level: 'debug' | Loudness;
  /** One sentence with the names and numbers in it. */
  readonly text: string;
}

export const debug = (text: string): Words => ({ level: 'debug', text });
export const info = (text: string): Words => ({ level: 'info', text });
export const warn = (text: string): Words => ({ level: 'warn', text });
export const error = (text: string): Words => ({ level: 'error', text });
/** The log level rises with the age of what is reported. */
export const aging = (ageMs: number, text: string): Words => ({ level: loudnessOf(ageMs), text });
/** What is reported elsewhere is logged at the level `debug` only. */
export const unless = (isEcho: boolean, words: Words): Words => (isEcho ? debug(words.text) : words);
