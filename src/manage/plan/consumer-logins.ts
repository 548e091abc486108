import { equal } from '../../base/equal.ts';
import { truthOf } from '../../base/truth.ts';
import type { LoginsToCheck } from '../../domain/consumer-login.ts';
import type { View } from '../../turn/view.ts';
import { effectivePostgres } from './cluster-postgres.ts';

/** The logins that `status` lists, with the settings for them that this member gets only when it is promoted. */
export function loginsToCheck({ config, memory, self }: View): LoginsToCheck {
  const published = memory.lastStatus?.extras?.consumerLogins ?? [];
  if (self.managed === null || config === null) return { published };
  const asStandby = effectivePostgres(self.managed, config.lead.postgresql, 'replica');
  const asPrimary = effectivePostgres(self.managed, config.lead.postgresql, 'primary');
  const { ssl } = asPrimary.parameters;
  return {
    published,
    ...(asPrimary.hba === null || equal(asPrimary.hba, asStandby.hba) ? {} : { hbaAsPrimary: asPrimary.hba }),
    ...(ssl === undefined || ssl === asStandby.parameters['ssl'] ? {} : { hasTlsAsPrimary: truthOf(ssl) === true }),
  };
}
