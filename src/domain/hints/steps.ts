import { configSteps } from './config-steps.ts';
import type { WithValues } from './define.ts';
import { serverSteps } from './server-steps.ts';
import { sqlSteps } from './sql-steps.ts';

/** Every step that advice can have. A value that is left out appears as a placeholder, such as `<slot>`: this is for the runbook. */
export const example = { ...configSteps, ...sqlSteps, ...serverSteps };

export type StepName = keyof typeof example;

/** The same steps for a real cluster. */
export const step = example as { readonly [Name in StepName]: WithValues<(typeof example)[Name]> };
