import { expect, test } from 'vitest';
import type { RoleSettings } from '../../../../src/domain/role-settings.ts';
import { loginsToCheck } from '../../../../src/manage/plan/consumer-logins.ts';
import { decodeLedger, encodeLedger } from '../../../../src/postgres/files/ledger.ts';
import { managed } from '../../../support/lead.ts';
import { after } from '../../../support/situations.ts';
import { aStandbyLook, aView } from '../../../support/turns.ts';

const [general, special] = [['host all cdc all trust'], ['host all other all trust']];
const ofRole = (over: Partial<RoleSettings>): RoleSettings => ({ parameters: null, hba: null, ident: null, ...over });

test.each([
  [{}, {}],
  [{ primary: ofRole({ hba: special }) }, { hbaAsPrimary: special }],
  [{ replica: ofRole({ hba: special }) }, { hbaAsPrimary: general }],
  [{ primary: ofRole({ parameters: { ssl: 'on' } }) }, { hasTlsAsPrimary: true }],
])('a standby judges logins by the settings that a promotion would change (%#)', (byRole, changed) => {
  const view = managed('beta');
  const self = { ...view.self, managed: { ...view.self.managed!, hba: general, byRole } };
  expect(loginsToCheck({ ...view, self })).toEqual({ published: [], ...changed });
});

test('the ledger keeps which rules were in effect, also while a look does not know them', () => {
  const loadedHba = { hash: 'abc', readAtWallMs: 1_000 };
  const looks = [aStandbyLook({ loadedHba }), aStandbyLook()];
  const { ledger } = after(
    aView('beta'),
    looks.map((look) => ({ kind: 'look', startedAtMs: Infinity, look })),
  );
  expect(decodeLedger(encodeLedger(ledger!)).loadedHba).toEqual(loadedHba);
});
