import { clusterProblems, configProblems } from './cluster-problems.ts';
import { credentialProblemEntries } from './credential-problems.ts';
import { serverProblems } from './server-problems.ts';
import { slotProblems } from './slot-problems.ts';

export const problemEntries = {
  ...clusterProblems,
  ...slotProblems,
  ...serverProblems,
  ...configProblems,
  ...credentialProblemEntries,
};
