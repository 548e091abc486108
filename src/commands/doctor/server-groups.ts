import type { Finding } from './checkup.ts';

/**
 * An agent that runs as root gives the servers that it starts the groups of their user by `setpriv`. `isThere`: whether that is
 * installed. Null = all is well.
 */
export function groupsFinding(
  member: string,
  { isRoot, isThere }: Record<'isRoot' | 'isThere', boolean>,
): Finding | null {
  if (!isRoot || isThere) return null;
  return {
    member,
    subject: 'setpriv',
    state: 'warning',
    found:
      'the agent runs as root, and setpriv is not installed: the server will run without supplementary groups, and cannot read a TLS key that requires one',
    fix: 'install util-linux, or run the agent as the user of the server',
  };
}
