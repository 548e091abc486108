// A vitest setup file for every suite that starts servers.

import { withholdExtraCertificates } from '../sandbox/extra-certificates.ts';

withholdExtraCertificates();
