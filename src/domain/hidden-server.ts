/** What to do about a server that `isHidden`. */
export const hiddenServerFix =
  "run slotkeeper as the server's user and in its PID namespace (Docker: --pid=container:NAME; Kubernetes: shareProcessNamespace: true)";

export function hiddenServerText(dataDir: string): string {
  return `a server is running on ${dataDir}, but its processes are not visible to slotkeeper`;
}
