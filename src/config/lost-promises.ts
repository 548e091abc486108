// Settings of Patroni 5.0 that decide which servers have an acknowledged commit. With `ha: manage` they have no effect. Other
// unused keys do not affect the health, but these do, because commits are less safe without them.
import { type ConfigDocument, holdsAnything, namesSourceCluster } from '../domain/config-document.ts';
import { type Finding, valueAt } from './field.ts';
import { isSynchronousInPatroni } from './patroni-gate.ts';

/** Patroni takes every other value of `synchronous_cross_site` for `any`. */
const placements: readonly string[] = ['balanced', 'local_only', 'remote_only', 'prefer_local', 'prefer_remote'];

/** For `ha: manage`. Marks the findings about such settings, if Patroni would obey them, and adds the consequence. */
export function withLostPromises(document: ConfigDocument, findings: readonly Finding[]): readonly Finding[] {
  return findings.map((finding): Finding => {
    const note = finding.kind === 'unused' ? consequenceOf(document, finding.path) : null;
    return note === null ? finding : { ...finding, note, weakensCommits: true };
  });
}

function consequenceOf(document: ConfigDocument, path: readonly string[]): string | null {
  const value = valueAt(document, path);
  switch (path.join('.')) {
    case 'synchronous_cross_site':
      return isSynchronousInPatroni(document) && typeof value === 'string' && placements.includes(value.toLowerCase())
        ? 'only Patroni has it, so with ha: manage a synchronous standby can be at any site; the tags nosync and sync_priority decide'
        : null;
    case 'standby_cluster.application_name':
      return namesSourceCluster(document) && holdsAnything(value)
        ? "only Patroni has it, so with ha: manage the leader streams under its member name, which the remote primary's synchronous_standby_names may not list"
        : null;
    default:
      return null;
  }
}
