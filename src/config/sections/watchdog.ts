import { nearest } from '../../base/nearest.ts';
import { choice, integer, object, optional, section, setting, transform, wrong, type Field } from '../field.ts';
import { filePath } from '../names.ts';
import { tolerant } from '../tolerance.ts';

/** The Linux watchdog, which resets the machine when neither the agent nor its lifeline can fence; the section `watchdog`. */
export interface WatchdogConfig {
  /** `automatic`: uses a watchdog if there is one; `required`: a server without one does not lead. */
  readonly mode: 'off' | 'automatic' | 'required';
  readonly device: string;
  /** Seconds that successors wait after the reset is due; -1 = half of the short lease, absent = 0. */
  readonly safetyMargin?: number;
}

const modes = {
  off: 'off',
  automatic: 'automatic',
  auto: 'automatic',
  required: 'required',
  require: 'required',
} as const;

/** Patroni ignores the case, and has several words for `off`. */
const mode: Field<WatchdogConfig['mode']> = (value, place) => {
  const word = typeof value === 'string' ? value.toLowerCase() : value;
  if (word === false || word === 'no' || word === 'disable' || word === 'disabled') return 'off';
  const read = choice('off', 'automatic', 'required', 'auto', 'require')(word, place);
  return read === wrong ? wrong : modes[read];
};

/** Patroni turns the watchdog off for any other word. A misspelled `required` must not do that. */
const offUnlessRequired = (value: unknown): 'off' | undefined =>
  typeof value === 'string' && nearest(value, ['required']) !== null ? undefined : 'off';

const declaration = object(
  {
    mode: setting(
      'whether a watchdog resets the machine when nothing else can stop the server; `required`: no promotion without one',
      tolerant(optional(mode, 'automatic'), offUnlessRequired),
      { allowed: 'one of off, automatic, required' },
    ),
    device: setting('the watchdog device', optional(filePath, '/dev/watchdog')),
    safety_margin: setting(
      'seconds that a successor waits after the watchdog is due to fire; -1 = half of the short lease',
      optional(integer(-1, 600), 0),
    ),
    driver: optional(choice('default'), 'default'),
  },
  'tell',
);

/** The section `watchdog`; without it a watchdog is used where there is one, as in Patroni. */
export const watchdogSection: Field<WatchdogConfig> = transform(
  section(declaration),
  ({ mode, device, safety_margin }) => ({
    mode,
    device,
    ...(safety_margin === 0 ? {} : { safetyMargin: safety_margin }),
  }),
);
