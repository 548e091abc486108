import type { LocalService } from '../../../consul/local-services.ts';
import type { ServiceSpec } from '../../../consul/port.ts';
import { difference, type Difference } from './difference.ts';

/** `present`: this member's services now. `wanted`: those that the agent would register. */
export function serviceDifferences(
  present: readonly LocalService[],
  wanted: readonly ServiceSpec[],
): readonly Difference[] {
  const ids = [...new Set([...present, ...wanted].map(({ id }) => id))].sort();
  return ids.flatMap((id) => {
    const [before, after] = [present, wanted].map((services) => partsOf(services.find((it) => it.id === id)));
    return parts
      .map((part) => difference('service', id, before?.[part] ?? null, after?.[part] ?? null, part))
      .filter(({ from, to }) => from !== to);
  });
}

const parts = ['name', 'tags', 'address', 'port', 'checks', 'enable_tag_override'] as const;

function partsOf(
  service: LocalService | ServiceSpec | undefined,
): Record<(typeof parts)[number], string | null> | null {
  if (service === undefined) return null;
  const list = (values: readonly string[]): string | null =>
    values.length === 0 ? null : [...values].sort().join(', ');
  return {
    name: service.name,
    tags: list(service.tags),
    address: service.address,
    port: String(service.port),
    checks: list(service.checks.map(({ id }) => id)),
    enable_tag_override: 'enableTagOverride' in service && service.enableTagOverride ? 'true' : null,
  };
}
