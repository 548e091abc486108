import { serviceReporter } from '../../../src/agent/act/service.ts';
import { clusterConfigOf } from '../../../src/cluster/config.ts';
import { reportUnknownKeys } from '../../../src/config/misspelled-keys.ts';
import { defaultConfig } from '../../../src/domain/default-config.ts';
import { replace } from '../breakable.ts';
import type { LeadMutant } from './lead-mutants.ts';

export const noHarmMutants: readonly LeadMutant[] = [
  {
    name: 'no harm: an unreadable configuration is replaced by the defaults',
    scene: 'smallMistakes',
    finds: ['outcome'],
    breaks: () => {
      replace(clusterConfigOf, (real) => (keys, sources) => {
        const found = real(keys, sources);
        return 'values' in found ? found : { kind: 'absent', values: defaultConfig };
      });
    },
  },
  {
    name: 'no harm: a misspelled key is ignored',
    scene: 'smallMistakes',
    finds: ['outcome'],
    breaks: () => {
      replace(reportUnknownKeys, () => () => undefined);
    },
  },
  {
    name: "no harm: slot health is the status of the database's service",
    scene: 'smallMistakes',
    finds: ['outcome'],
    breaks: () => {
      replace(serviceReporter, (real) => (consul, service) => real(consul, { ...service, monitoring: null }));
    },
  },
];
