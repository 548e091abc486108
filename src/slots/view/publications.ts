import { equal } from '../../base/equal.ts';
import type { Reason } from '../../domain/reason.ts';
import type { ServerLook } from '../../domain/server.ts';
import type { DeclaredSlot } from '../../domain/slot.ts';

/** The declared publications of a slot that do not exist; null = this declaration has not been checked yet. */
export function missingPublications(
  look: ServerLook,
  name: string,
  declared: DeclaredSlot | undefined,
): readonly string[] | null {
  if (declared?.type !== 'logical' || declared.publications === undefined) return [];
  const check = look.publications?.get(name);
  return check?.database === declared.database && equal(check.declared, declared.publications) ? check.missing : null;
}

/** Why a declared slot is not created yet; null = its publications exist. A slot that is older than they are cannot deliver. */
export function awaitedPublications(look: ServerLook, name: string, declared: DeclaredSlot | undefined): Reason | null {
  if (declared?.type !== 'logical') return null;
  const publications = missingPublications(look, name, declared) ?? declared.publications ?? [];
  return publications.length === 0 ? null : { code: 'awaits_publications', database: declared.database, publications };
}
