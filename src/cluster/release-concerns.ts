import { listed } from '../base/listed.ts';
import type { ClusterKeys, Member } from '../domain/cluster.ts';
import { firstReleaseWithout, fixOf, type KnownFault, knownFaults } from '../domain/known-faults.ts';
import { majorOf, versionText } from '../domain/version.ts';
import { type Concern, mostNames, ofCluster } from './concern.ts';

const allFaults: readonly KnownFault[] = Object.values(knownFaults);

/** Members whose PostgreSQL release has a known fault that no verdict can show. Those with the same advice are one concern. */
export function releaseConcerns(keys: ClusterKeys): readonly Concern[] {
  if ((keys.status?.value?.extras?.logical.size ?? 0) === 0) return [];
  const affected = [...keys.members].flatMap(([name, { value }]) => {
    const version = value?.extras?.serverVersionNum ?? null;
    if (value === null || version === null) return [];
    const relevant = allFaults.filter((fault) => isExposed(value, fault));
    const wanted = firstReleaseWithout(relevant, version);
    return wanted === version ? [] : [{ name, version, relevant, wanted }];
  });
  return [...Map.groupBy(affected, ({ version, wanted }) => `${version} ${wanted}`).values()].flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const { version, relevant, wanted } = first;
    const names = group.map(({ name }) => name).sort();
    const effects = relevant.flatMap((fault) => {
      const fix = fixOf(fault, version);
      return fix === null ? [] : [`${fault.effect} (fixed in ${versionText(fix)})`];
    });
    const faults = effects.length === 1 ? 'a known fault' : 'known faults';
    const found = `PostgreSQL ${versionText(version)} on ${listed(names, 'and', mostNames)} has ${faults}: ${effects.join('; ')}`;
    return [{ ...ofCluster('release', 'warning', found, advice(version, wanted)), code: 'known_fault', names }];
  });
}

/** The faults act where copies are kept. The primary is included, because it keeps copies after the next switchover. */
function isExposed({ tags, slots }: Member, { warns }: KnownFault): boolean {
  if (warns === 'native') return [...slots.values()].some(({ method }) => method === 'native');
  return warns === 'copies' && !tags.nofailover && !tags.nostream;
}

function advice(version: number, wanted: number): string {
  const best = firstReleaseWithout(allFaults, wanted);
  const release = `PostgreSQL ${versionText(wanted)} or later${best === wanted ? '' : ` (preferably ${versionText(best)} or later)`}`;
  return majorOf(wanted) === majorOf(version)
    ? `install ${release} and restart the servers, the standbys first`
    : `upgrade the cluster to ${release}`;
}
