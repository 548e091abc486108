/** The session was refused, ended or canceled, or another one held the object. That says nothing about the object. */
export function isAboutSession(sqlstate: string | null | undefined): boolean {
  return /^(08|28|40|53300|55006|55P03|57)/.test(sqlstate ?? '');
}
