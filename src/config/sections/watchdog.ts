import { choice, object, optional, section, setting, text, transform, unused, wrong, type Field } from '../field.ts';

/** The Linux watchdog, which resets the machine when neither the agent nor its lifeline can fence; the section `watchdog`. */
export interface WatchdogConfig {
  /** `automatic`: uses a watchdog if there is one; `required`: a server without one does not lead. */
  readonly mode: 'off' | 'automatic' | 'required';
  readonly device: string;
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

const declaration = object(
  {
    mode: setting(
      'the watchdog that resets the machine when nobody is left to stop the server; `required`: to lead',
      optional(mode, 'automatic'),
      { allowed: 'one of off, automatic, required' },
    ),
    device: setting(
      'its device',
      optional(
        text('an absolute path', (raw) => raw.startsWith('/')),
        '/dev/watchdog',
      ),
    ),
    // The lifeline feeds it for as long as the lease lasts, so its own timeout has to be shorter than that.
    safety_margin: unused,
    driver: optional(choice('default'), 'default'),
  },
  'tell',
);

/** The section `watchdog`; without it a watchdog is used where there is one, as in Patroni. */
export const watchdogSection: Field<WatchdogConfig> = transform(section(declaration), ({ mode, device }) => ({
  mode,
  device,
}));
