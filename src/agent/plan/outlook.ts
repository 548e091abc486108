import { assess, type Assessment, unassessed } from '../../cluster/assessment.ts';
import { type Outlook, outlookOf, withoutConsul } from '../../cluster/outlook.ts';
import type { View } from '../../turn/view.ts';
import { writingWithoutConsul } from './writing.ts';

/** The outlook of an agent, which also knows whether Consul answers. */
export function outlookOfView(view: View): Outlook {
  return outlookFrom({ consul: view.consul, writing: writingWithoutConsul(view) });
}

export function outlookFrom({ consul, writing }: Pick<View, 'consul'> & Pick<Outlook, 'writing'>): Outlook {
  const { keys, contact } = consul;
  return keys === null || contact.kind !== 'good' ? withoutConsul(keys, writing) : outlookOf(keys);
}

/** The assessment of an agent. */
export function assessmentOfView(view: View): Assessment {
  return assessmentFrom({ consul: view.consul, writing: writingWithoutConsul(view) });
}

export function assessmentFrom({ consul, writing }: Pick<View, 'consul'> & Pick<Outlook, 'writing'>): Assessment {
  const { keys, contact } = consul;
  return keys === null || contact.kind !== 'good' ? unassessed(withoutConsul(keys, writing)) : assess(keys);
}
