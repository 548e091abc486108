/** The wait after a change of a setting that had no effect. A reload takes effect within a fraction of a second. */
export const overruledForMs = 60_000;

/** The least time between two equal changes if somebody undid the first, so that two tools do not reload the server in a loop. */
export const repeatAfterMs = 10_000;
