import { describe } from 'vitest';
import { handMadeSlots } from '../../support/drill/hand-made.ts';
import { isCiSelection } from '../../support/extent.ts';

/** Up to 15, PostgreSQL marks none of these copies as broken. long/broken.test.ts has the other versions. */
describe('the drill on PostgreSQL 15', () => void handMadeSlots(15, isCiSelection ? 'ci' : 'short'));
