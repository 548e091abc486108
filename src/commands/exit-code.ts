/** What the process ends with. Documented in `docs/commands.md`; scripts and service managers may rely on it. */
export const exitCodes = {
  ok: 0,
  /** Any other failure. */
  failure: 1,
  /** The command line is wrong. */
  usage: 2,
  /** A configuration is wrong: the file that was given, or the cluster configuration. Nothing was changed. */
  badConfiguration: 3,
  /** Consul could not be reached, or did not answer as it should. */
  consul: 4,
  /** `drill` found no broken slot, but could not check every one. */
  notChecked: 5,
  /** Somebody has pressed Ctrl-C; 128 and the number of the signal, as shells have it. */
  interrupted: 130,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];
